/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cli.h: loads a snapshot from the API server or from files, runs one command on it and prints the
 * output. With --watch these steps repeat. */
#include "cli/cli.h"

#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/fetch.h"
#include "cli/options.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/namespace.h"
#include "common/diagnose/pods.h"
#include "common/kube/execrun.h"
#include "common/runtime/log.h"

#define IN_POD  "/var/run/secrets/kubernetes.io/"
#define WATCH_S 2
/* Longest error text that still fits into a message together with COMPLETENESS_SAVE_COMMAND. */
#define WORDS_MAX  80
#define KIND(k)    (1u << SNAP_##k)
#define CONFIGURED (KIND(POOL) | KIND(AD) | KIND(NODE) | KIND(CONFSTATE) | KIND(POD))
#define CLUSTER    (CONFIGURED | KIND(SERVICE) | KIND(SLICE) | KIND(NAMESPACE) | KIND(L2STATUS))

static const unsigned kinds_of[COMMANDS] = {
        [COMMAND_STATUS] = CLUSTER,
        [COMMAND_WHY] = CLUSTER | KIND(EVENT),
        [COMMAND_WHO] = CLUSTER,
        [COMMAND_POOLS] = CONFIGURED | KIND(SERVICE) | KIND(NAMESPACE),
        [COMMAND_SPEAKERS] = CONFIGURED,
        [COMMAND_PLAN] = CLUSTER,
        [COMMAND_CHECK] = CLUSTER | KIND(WEBHOOK) | KIND(CONFIGMAP) | KIND(WORKLOAD) | KIND(CIDR),
};

struct explain {
        const char *program;
        struct options o;
        struct kube_conf kube;
        int64_t login_until_s; /* Expiry time of the credentials from a kubeconfig exec plugin. */
        struct snapshot now, change;
        char ns[256], name[256]; /* Namespace and name of the Service given to `why`. */
        /* For an argument like "svc/web", the prefix "svc"; otherwise "". If a namespace of that name
         * contains the Service, the prefix is taken as the namespace and not as the resource type. */
        char first_ns[16];
};

/* ---- The Service argument ---- */

/* Parses the argument of `why`: "name", "namespace/name" or "svc/name". */
static int split_service(struct explain *x, struct err *e)
{
        const char *word = x->o.word, *slash = strchr(word, '/'), *ns = x->o.ns;
        size_t n = slash ? (size_t)(slash - word) : 0;

        if (slash && options_is_type(word, n)) {
                if (!ns && !memchr(word, '.', n)) /* A prefix that contains a dot cannot be a namespace. */
                        (void)snprintf(x->first_ns, sizeof(x->first_ns), "%.*s", (int)n, word);
                word = slash + 1;
        } else if (slash) {
                if (ns && (strlen(ns) != n || strncmp(ns, word, n) != 0))
                        return err_set(e, -EINVAL, "two namespaces: \"%s\" and -n %s", word, ns);
                (void)snprintf(x->ns, sizeof(x->ns), "%.*s", (int)n, word);
                word = slash + 1;
                ns = x->ns;
        }
        if (!ns)
                ns = x->kube.ns ? x->kube.ns : "default";
        if (ns != x->ns)
                (void)snprintf(x->ns, sizeof(x->ns), "%s", ns);
        (void)snprintf(x->name, sizeof(x->name), "%s", word);
        return word[0] == '\0' || strchr(word, '/') || x->ns[0] == '\0'
                ? err_set(e, -EINVAL, "\"%s\" names no Service", x->o.word)
                : 0;
}

/* ---- Loading the snapshot ---- */

static int read_files(struct snapshot *s, const char *const *files, size_t n, bool to_apply, struct err *e)
{
        int r = 0;

        for (size_t i = 0; i < n && r == 0; i++)
                r = gather_file(s, files[i], to_apply, e);
        return r;
}

/* Returns the name of the file that holds the saved cluster, or NULL if there are several files. */
static const char *only_file(const struct explain *x)
{
        /* For `plan`, the -f files are the change to apply, not the saved cluster. */
        bool too = x->o.command != COMMAND_PLAN;

        if (x->o.n_from + (too ? x->o.n_files : 0) != 1)
                return NULL;
        return x->o.n_from > 0 ? x->o.from[0] : x->o.files[0];
}

static int gather_offline(struct explain *x, struct err *e)
{
        int r = read_files(&x->now, x->o.from, x->o.n_from, false, e);

        if (r == 0 && x->o.command != COMMAND_PLAN)
                r = read_files(&x->now, x->o.files, x->o.n_files, false, e);
        if (r == 0)
                r = snapshot_seal(&x->now);
        if (r == 0)
                r = whole_cluster(&x->now, kinds_of[x->o.command], only_file(x), e);
        if (r == -ENODATA)
                return err_set(e, r, "%s: save it again with `" WHOLE_SAVE "`",
                        strlen(e->text) <= WORDS_MAX ? e->text : "a file ends in the middle");
        if (r < 0)
                return r;
        x->now.from_files = true;
        home_set(&x->now, x->o.installation ? x->o.installation : home_find(&x->now));
        r = home_clear(&x->now);
        programs_read_class(&x->now, x->o.lb_class);
        return r;
}

static const char *own_namespace(const struct explain *x)
{
        const char *env = getenv("METALLB_NAMESPACE");

        if (x->o.installation)
                return x->o.installation;
        if (env && env[0] != '\0')
                return env;
        return x->kube.token_file && strncmp(x->kube.token_file, IN_POD, strlen(IN_POD)) == 0 ? x->kube.ns
                                                                                              : NULL;
}

static int log_in(struct explain *x, struct err *e)
{
        if (!x->kube.exec || time(NULL) < x->login_until_s)
                return 0;
        return execrun(&x->kube, &x->login_until_s, x->o.timeout_s, e);
}

static int gather_online(struct explain *x, struct check_asked *asked, struct err *e)
{
        const struct gather_conf conf = { .kube = &x->kube,
                .installation = own_namespace(x),
                .lb_class = x->o.lb_class,
                .kinds = kinds_of[x->o.command],
                .service_ns = x->o.command == COMMAND_WHY ? x->ns : NULL,
                .service_name = x->o.command == COMMAND_WHY ? x->name : NULL,
                .service_first_ns = x->first_ns[0] != '\0' ? x->first_ns : NULL,
                .address = x->o.command == COMMAND_WHO ? x->o.word : NULL,
                .timeout_s = x->o.timeout_s,
                .asked = asked };
        int r = log_in(x, e);

        if (r == 0)
                r = gather_cluster(&x->now, &conf, e);
        if (r == ERR_DENIED)
                x->login_until_s = 0; /* Make the next --watch iteration fetch new credentials. */
        return r;
}

static bool is_offline(const struct options *o)
{
        return o->n_from > 0 || (o->command != COMMAND_PLAN && o->n_files > 0);
}

/* ---- Running commands ---- */

static int answer(struct explain *x, struct page *p, const struct check_asked *asked, struct err *e)
{
        struct outlook w = { 0 };
        int r;

        if (x->o.command == COMMAND_PLAN)
                return answer_plan(p, &x->now, &x->change, x->o.prune, x->o.format, e);
        r = outlook_init(&w, &x->now);
        if (r < 0)
                return r;
        p->a = w.a;
        switch (x->o.command) {
        case COMMAND_STATUS: r = answer_status(p, &w, x->o.format, e); break;
        case COMMAND_WHY:
                r = answer_why(
                        p, &w, outlook_service(&w, x->first_ns, x->name) ? x->first_ns : x->ns, x->name, e);
                break;
        case COMMAND_WHO: r = answer_who(p, &w, x->o.word, e); break;
        case COMMAND_POOLS: r = answer_pools(p, &w, e); break;
        case COMMAND_SPEAKERS: r = answer_speakers(p, &w, e); break;
        default: r = answer_check(p, &w, asked, e); break;
        }
        if (r >= 0 && x->o.format <= FORMAT_WIDE)
                answer_gaps(p, &x->now, kinds_of[x->o.command]);
        outlook_fini(&w);
        return r;
}

static int look(struct explain *x, struct buf *out, struct err *e)
{
        bool asks = x->o.command == COMMAND_CHECK && !is_offline(&x->o);
        struct page p = { .out = out,
                .colour = !x->o.no_color && isatty(STDOUT_FILENO) && !getenv("NO_COLOR"),
                .wide = x->o.format == FORMAT_WIDE };
        struct check_asked asked;
        int r;

        x->now.ignore_exclude = x->o.ignore_exclude;
        x->now.now_s = (int64_t)time(NULL);
        r = is_offline(&x->o) ? gather_offline(x, e) : gather_online(x, asks ? &asked : NULL, e);
        if (r == 0)
                r = answer(x, &p, asks ? &asked : NULL, e);
        if (r >= 0 && !buf_ok(out))
                r = -ENOMEM;
        snapshot_fini(&x->now);
        x->now.ns[0] = '\0';
        return r;
}

static const char *words(int code, struct err *e)
{
        return e->text[0] != '\0' ? page_clean(e->text) : err_name(code);
}

static int complain(const struct explain *x, int code, struct err *e)
{
        (void)fprintf(stderr, "%s: %s\n", x->program, words(code, e));
        return ANSWER_ERROR;
}

static int show(const struct explain *x, const struct buf *out)
{
        if (fwrite(buf_str(out), 1, out->len, stdout) == out->len && fflush(stdout) == 0)
                return 0;
        if (errno != EPIPE) /* A closed pipe, as with "| head", needs no error message. */
                (void)fprintf(stderr, "%s: cannot write the answer: %s\n", x->program, strerror(errno));
        return ANSWER_ERROR;
}

/* Prints the next output or error in --watch mode. JSON and YAML are read by programs, so the documents are
 * separated as kubectl separates them and errors go to stderr. */
static int show_next(struct explain *x, const struct buf *out, bool failed)
{
        if (failed && x->o.format > FORMAT_WIDE)
                return fputs(buf_str(out), stderr) < 0 ? ANSWER_ERROR : 0;
        if (isatty(STDOUT_FILENO))
                (void)fputs("\033[H\033[2J", stdout);
        else if (x->o.format != FORMAT_JSON)
                (void)fputs("---\n", stdout);
        return show(x, out);
}

/* Repeats the command every WATCH_INTERVAL_S seconds and prints the output when it changes. Only an error in
 * the first run is fatal, because later errors may be temporary. */
static int watch(struct explain *x)
{
        CLEANUP(buf_fini) struct buf last = BUF_INIT;
        bool again = false;

        for (;; again = true) {
                struct buf out = BUF_INIT;
                struct err e = { "" };
                int r = look(x, &out, &e);

                if (r < 0 && !again)
                        return complain(x, r, &e);
                if (r < 0) {
                        buf_reset(&out);
                        buf_addf(&out, "%s: %s\n", x->program, words(r, &e));
                }
                if (strcmp(buf_str(&out), buf_str(&last)) != 0 &&
                        (again ? show_next(x, &out, r < 0) : show(x, &out)) != 0)
                        return ANSWER_ERROR;
                buf_fini(&last);
                last = out;
                (void)sleep(WATCH_S);
        }
}

static int ask_all(struct explain *x)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct err e = { "" };
        int r = 0;

        if (!is_offline(&x->o))
                r = kube_conf_load(&x->kube, x->o.kubeconfig, x->o.context, &e);
        if (r == 0 && x->o.command == COMMAND_WHY)
                r = split_service(x, &e);
        if (r == 0 && x->o.command == COMMAND_PLAN)
                r = read_files(&x->change, x->o.files, x->o.n_files, true, &e);
        if (r == 0 && x->o.watch && !is_offline(&x->o))
                return watch(x);
        if (r == 0)
                r = look(x, &out, &e);
        if (r < 0)
                return complain(x, r, &e);
        return show(x, &out) != 0 ? ANSWER_ERROR : r;
}

static int print_words(struct explain *x)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        enum command c = x->o.command;
        struct err e = { "" };
        int r = 0;

        if (x->o.help || c == COMMAND_NONE) {
                options_help(&out, c, x->program);
        } else if (c == COMMAND_HELP) {
                c = x->o.word ? options_command(x->o.word) : COMMAND_NONE;
                if (x->o.word && c == COMMAND_NONE)
                        r = err_set(&e, -EINVAL, "unknown command \"%s\": see --help", x->o.word);
                options_help(&out, c, x->program);
        } else if (c == COMMAND_COMPLETION) {
                r = options_completion(&out, x->o.word, x->program, &e);
        } else if (c == COMMAND_COMPLETE) {
                options_complete(&out, x->o.rest, x->o.n_rest);
        } else {
                buf_adds(&out, VERSION "\n");
        }
        if (r < 0)
                return complain(x, r, &e);
        return show(x, &out);
}

int explain_main(const char *program, int argc, char *const *argv)
{
        struct explain x = { .program = program, .now = SNAPSHOT_INIT, .change = SNAPSHOT_INIT };
        struct err e = { "" };
        int r;

        (void)signal(SIGPIPE, SIG_IGN);
        /* Disable glibc's fastbins. JSON trees are freed as fast as they are built, and glibc would walk its
         * lists of small free chunks repeatedly. Disabling them makes a run on 10,000 Services 25% faster.
         * This call always returns 1, so the result is not checked. */
        (void)mallopt(M_MXFAST, 0);
        /* Disable logging, because the CLI prints each error to stderr itself, once. */
        if (log_set_level("none") < 0)
                return ANSWER_ERROR;
        r = options_read(&x.o, argc, argv, &e);
        if (r < 0)
                return complain(&x, r, &e);
        r = x.o.help || x.o.command == COMMAND_NONE || x.o.command >= COMMAND_COMPLETION ? print_words(&x)
                                                                                         : ask_all(&x);
        snapshot_fini(&x.change);
        kube_conf_fini(&x.kube);
        return r;
}
