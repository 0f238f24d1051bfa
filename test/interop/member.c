/* SPDX-License-Identifier: Apache-2.0 */
/* A test program that runs one member on speaker/layer2/memberlist. It is the counterpart of test/interop/peer,
 * which uses Go's memberlist. It reads commands from stdin, one per line, prints events and results as JSON
 * lines, and exits at end of input. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/election/elect.h"
#include "common/runtime/log.h"
#include "speaker/layer2/memberlist/transport.h"

constexpr int MEMBERS_MAX = 4096;

struct program {
        uv_loop_t loop;
        uv_pipe_t in;
        struct memberlist *ml;
        struct metrics *reg;
        struct memberlist_conf conf;
        char name[256];
        struct swim_addr peers[256];
        size_t n_peers;
        char line[8192];
        size_t n;
        char chunk[4096];
};

static void print_line(struct buf *b)
{
        buf_addc(b, '\n');
        (void)fwrite(b->p, 1, b->len, stdout);
        (void)fflush(stdout);
        buf_reset(b);
}

/* ---- Events ---- */

static void on_event(void *, const struct swim_event *ev)
{
        static const char *const names[] = { "join", "leave", "update", "conflict", "suspected", "refuted",
                "miss", "back" };
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b, "{\"event\":\"%s\",\"name\":", names[ev->type]);
        buf_add_json(&b, ev->member ? ev->member->name : "");
        buf_addc(&b, '}');
        print_line(&b);
}

static void on_warning(void *, const char *message)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_adds(&b, "{\"warning\":");
        buf_add_json(&b, message);
        buf_addc(&b, '}');
        print_line(&b);
}

static void on_left(void *)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_adds(&b, "{\"answer\":\"leave\",\"left\":true}");
        print_line(&b);
}

/* ---- Commands ---- */

static void append_members(struct program *p, struct buf *b)
{
        char ip[IP_TEXT_MAX];
        struct swim_stats c;
        struct swim_member m;
        bool any = false;

        swim_get_stats(memberlist_swim(p->ml), &c);
        buf_addf(b, "\"health\":%zu,\"members\":[", c.health);
        for (size_t i = 0; swim_member_at(memberlist_swim(p->ml), i, &m); i++) {
                if (m.status != SWIM_ALIVE && m.status != SWIM_SUSPECT)
                        continue;
                buf_adds(b, any ? ",{\"name\":" : "{\"name\":");
                buf_add_json(b, m.name);
                buf_addf(b, ",\"addr\":\"%s\",\"port\":%u,\"state\":%d,\"incarnation\":%u,\"meta\":",
                        ip_format(&m.addr.ip, ip), m.addr.port, (int)m.status, m.incarnation);
                buf_add_json_n(b, (const char *)m.meta, m.n_meta);
                buf_adds(b, ",\"vsn\":[");
                for (size_t v = 0; v < sizeof(m.vsn); v++)
                        buf_addf(b, "%s%u", v ? "," : "", m.vsn[v]);
                buf_adds(b, "]}");
                any = true;
        }
        buf_addc(b, ']');
}

static void append_metrics(struct program *p, struct buf *b)
{
        CLEANUP(buf_fini) struct buf page = {};

        metrics_print(p->reg, &page);
        buf_adds(b, "\"page\":");
        buf_add_json(b, buf_str(&page));
}

/* Runs the speaker's election for @ip, assuming that every member's node has a speaker. */
static int append_winner(struct program *p, const char *ip, struct buf *b)
{
        static struct elect_node nodes[MEMBERS_MAX];
        static struct elect_node_result candidates[MEMBERS_MAX];
        static uint64_t all[ELECT_BITMAP_WORDS(MEMBERS_MAX)];
        const struct elect_l2adv l2adv = { .selected_nodes = all }, *l2advs[] = { &l2adv };
        const struct elect_claim claim = { .any_endpoint = true, .l2advs = l2advs, .n_l2advs = 1 };
        struct elect_input in = { .key = ip, .nodes = nodes, .claims = &claim, .n_claims = 1 };
        CLEANUP(elect_freep) struct elect *e = elect_new();
        struct elect_result r;
        struct swim_member m;

        memset(all, 0xff, sizeof(all));
        for (size_t i = 0; swim_member_at(memberlist_swim(p->ml), i, &m) && in.n_nodes < MEMBERS_MAX; i++)
                if (m.status == SWIM_ALIVE || m.status == SWIM_SUSPECT)
                        nodes[in.n_nodes++] = (struct elect_node){ .name = m.name, .has_speaker = true };
        elect_run(&r, e, &in, candidates);
        if (r.reason != REASON_ANNOUNCED)
                return -EINVAL;
        buf_adds(b, "\"winner\":");
        buf_add_json(b, nodes[r.chosen].name);
        return 0;
}

static int parse_addr(struct swim_addr *ret, char *text)
{
        char *colon = strrchr(text, ':'), *ip = text;

        if (!colon)
                return -EINVAL;
        *colon = '\0';
        if (*ip == '[') { /* an IPv6 address, such as [::1]:7946 */
                ip++;
                colon[-1] = '\0';
        }
        ret->port = (uint16_t)strtoul(colon + 1, nullptr, 10);
        return ip_parse(&ret->ip, ip);
}

static int parse_keys(struct keyring *ret, const char *text)
{
        /* Without this prefix, the text is a list of hex keys, primary key first. */
        static const char secret[] = "secret:";
        struct keyring keys = {};

        if (strncmp(text, secret, strlen(secret)) == 0) {
                struct keyring_key k;
                int r;

                text += strlen(secret);
                r = keyring_derive(&k, (const uint8_t *)text, strlen(text));
                if (r == 0)
                        *ret = (struct keyring){ { k }, 1, false };
                return r;
        }
        while (*text) {
                struct keyring_key k = {};
                unsigned byte;
                int r;

                for (; k.n < sizeof(k.bytes) && sscanf(text, "%2x", &byte) == 1; text += 2)
                        k.bytes[k.n++] = (uint8_t)byte;
                r = keyring_add(&keys, &k);
                if (r < 0)
                        return r;
                text += *text == ',';
        }
        *ret = keys;
        return 0;
}

static int cmd_join(struct program *p, char *args)
{
        char *rest = args, *token;

        while (p->n_peers < ARRAY_LEN(p->peers) && (token = strsep(&rest, " "))) {
                if (!*token)
                        continue;
                if (parse_addr(&p->peers[p->n_peers++], token) < 0)
                        return -EINVAL;
        }
        return memberlist_set_peers(p->ml, p->peers, p->n_peers);
}

/* Starts fast pings with the settings that the speaker uses for VIP owners. */
static int cmd_fast_ping(struct program *p, char *args)
{
        const char *names[256];
        struct swim_fast_ping_conf w = {
                .names = names, .interval_ms = 100, .timeout_ms = 80, .max_per_s = 200
        };
        char *rest = args, *token;

        while ((token = strsep(&rest, " ")))
                if (*token && w.n < ARRAY_LEN(names))
                        names[w.n++] = token;
        return memberlist_set_fast_ping(p->ml, &w);
}

static int cmd_set_keys(struct program *p, const char *text)
{
        struct keyring keys;
        int r = parse_keys(&keys, text);

        if (r == 0)
                memberlist_set_keys(p->ml, &keys);
        return r;
}

static void run_command(struct program *p, char *line)
{
        CLEANUP(buf_fini) struct buf b = {};
        char *arg = strchr(line, ' ');
        int r = 0;

        if (arg)
                *arg++ = '\0';
        else
                arg = line + strlen(line);
        if (strcmp(line, "leave") == 0) {
                memberlist_leave(p->ml, 5000, on_left, p);
                return;
        }
        buf_addf(&b, "{\"answer\":\"%s\",", line);
        if (strcmp(line, "join") == 0)
                r = cmd_join(p, arg);
        else if (strcmp(line, "meta") == 0)
                r = memberlist_set_meta(p->ml, (const uint8_t *)arg, strlen(arg));
        else if (strcmp(line, "keys") == 0)
                r = cmd_set_keys(p, arg);
        else if (strcmp(line, "watch") == 0)
                r = cmd_fast_ping(p, arg);
        else if (strcmp(line, "members") == 0)
                append_members(p, &b);
        else if (strcmp(line, "metrics") == 0)
                append_metrics(p, &b);
        else if (strcmp(line, "winner") == 0)
                r = append_winner(p, arg, &b);
        else
                r = -ENOSYS;
        buf_addf(&b, "%s\"rc\":%d}", b.p[b.len - 1] == ',' ? "" : ",", r);
        print_line(&b);
}

/* ---- Startup and shutdown ---- */

static void stop(struct program *p)
{
        if (!uv_is_closing((uv_handle_t *)&p->in))
                uv_close((uv_handle_t *)&p->in, nullptr);
        memberlist_close(p->ml, nullptr, nullptr);
}

static void on_alloc(uv_handle_t *h, size_t, uv_buf_t *ret)
{
        struct program *p = h->data;

        *ret = uv_buf_init(p->chunk, sizeof(p->chunk));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
        struct program *p = s->data;

        if (n < 0) {
                stop(p);
                return;
        }
        for (ssize_t i = 0; i < n; i++) {
                if (b->base[i] != '\n') {
                        if (p->n < sizeof(p->line) - 1)
                                p->line[p->n++] = b->base[i];
                        continue;
                }
                p->line[p->n] = '\0';
                p->n = 0;
                if (p->line[0])
                        run_command(p, p->line);
        }
}

/* Parses delegate versions, such as Serf's "2:5:4". */
static int parse_delegate(uint8_t ret[static 3], const char *text)
{
        return sscanf(text, "%hhu:%hhu:%hhu", &ret[0], &ret[1], &ret[2]) == 3 ? 0 : -EINVAL;
}

/* Returns the short timings of peer/main.go, with which every test takes only seconds. */
static struct tuning fast_tuning(void)
{
        struct tuning t = tuning_lan;

        t.probe_interval = 200;
        t.probe_timeout = 100;
        t.gossip_interval = 50;
        t.gossip_to_dead = 5000;
        t.push_pull_interval = 2000;
        t.tcp_timeout = 2000;
        return t;
}

static int parse_args(struct program *p, int argc, char **argv, const char **ret_meta)
{
        for (int i = 1; i < argc; i++) {
                const char *value = strchr(argv[i], '=');
                size_t n = value ? (size_t)(value - argv[i]) : strlen(argv[i]);

                value = value ? value + 1 : "";
                if (strncmp(argv[i], "--name", n) == 0)
                        (void)snprintf(p->name, sizeof(p->name), "%s", value);
                else if (strncmp(argv[i], "--addr", n) == 0 && ip_parse(&p->conf.bind, value) < 0)
                        return -EINVAL;
                else if (strncmp(argv[i], "--port", n) == 0)
                        p->conf.port = (uint16_t)strtoul(value, nullptr, 10);
                else if (strncmp(argv[i], "--label", n) == 0)
                        p->conf.label = value;
                else if (strncmp(argv[i], "--meta", n) == 0)
                        *ret_meta = value;
                else if (strncmp(argv[i], "--compress", n) == 0)
                        p->conf.tuning.compress = strcmp(value, "true") == 0;
                else if (strncmp(argv[i], "--usual-timing", n) == 0 && strcmp(value, "true") == 0)
                        p->conf.tuning = tuning_lan;
                else if (strncmp(argv[i], "--delegate", n) == 0 &&
                        parse_delegate(p->conf.delegate_vsn, value) < 0)
                        return -EINVAL;
                else if (strncmp(argv[i], "--key", n) == 0 && parse_keys(&p->conf.keys, value) < 0)
                        return -EINVAL;
        }
        return 0;
}

int main(int argc, char **argv)
{
        static struct program p;
        const char *meta = "";
        struct err e = {};

        log_set_fd(2);
        p.conf.tuning = fast_tuning();
        p.conf.name = p.name;
        p.conf.event = on_event;
        p.conf.warning = on_warning;
        p.conf.ctx = &p;
        if (parse_args(&p, argc, argv, &meta) < 0 || uv_loop_init(&p.loop) < 0)
                return 2;
        p.conf.reg = p.reg = metrics_new();
        if (memberlist_new(&p.ml, &p.loop, &p.conf, &e) < 0) {
                (void)fprintf(stderr, "%s\n", e.text);
                (void)uv_run(&p.loop, UV_RUN_DEFAULT);
                return 1;
        }
        if (*meta && memberlist_set_meta(p.ml, (const uint8_t *)meta, strlen(meta)) < 0)
                return 1;
        (void)uv_pipe_init(&p.loop, &p.in, 0);
        p.in.data = &p;
        if (uv_pipe_open(&p.in, 0) < 0 || uv_read_start((uv_stream_t *)&p.in, on_alloc, on_read) < 0)
                return 1;
        (void)puts("{\"ready\":true}");
        (void)fflush(stdout);
        (void)uv_run(&p.loop, UV_RUN_DEFAULT);
        p.reg = metrics_free(p.reg);
        return uv_loop_close(&p.loop) == 0 ? 0 : 3;
}
