/* SPDX-License-Identifier: Apache-2.0 */
/* Tests parsing and validation of the controller's flags, environment variables and durations. */
#include <errno.h>
#include <string.h>

#include "controller/options.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

static char *no_env(const char *)
{
        return nullptr;
}

static char *pod_env(const char *name)
{
        static char ns[] = "lb", secret[] = "ml", deployment[] = "dep", pod[] = "pod-7";

        if (strcmp(name, "METALLB_NAMESPACE") == 0)
                return ns;
        if (strcmp(name, "METALLB_ML_SECRET_NAME") == 0)
                return secret;
        if (strcmp(name, "METALLB_DEPLOYMENT") == 0)
                return deployment;
        return strcmp(name, "METALLB_POD_NAME") == 0 ? pod : nullptr;
}

/* Splits @line at spaces and parses it. The strings in @o point into @store. */
static int parse(struct controller_options *o, struct flags_result *found, char *store, const char *line,
        char *(*env)(const char *), struct err *e)
{
        char *argv[LITERAL_ARGS_MAX];

        ck_assert_uint_lt(strlen(line), 1000);
        memcpy(store, line, strlen(line) + 1);
        return controller_options_parse(o, found, literal_args(argv, store), argv, env, e);
}

TEST(defaults_match_metallb)
{
        struct controller_options o;
        struct flags_result found;
        struct err e = {};
        char store[1024];

        ck_assert_int_eq(parse(&o, &found, store, "controller", no_env, &e), 0);
        ck_assert_int_eq(o.port, 9120);
        ck_assert_int_eq(o.health_port, 17472);
        ck_assert_str_eq(o.ns, "");
        ck_assert_str_eq(o.ml_secret, "");
        ck_assert_str_eq(o.log_level, "info");
        ck_assert_str_eq(o.lb_class, "");
        ck_assert_str_eq(o.cert_dir, "/tmp/k8s-webhook-server/serving-certs");
        ck_assert_str_eq(o.cert_service_name, "metallb-webhook-service");
        ck_assert_str_eq(o.webhook_secret, "metallb-webhook-cert");
        ck_assert_str_eq(o.kubeconfig, "");
        ck_assert(!o.metrics_plain);
        ck_assert_str_eq(found.ignored, "");
        ck_assert_int_eq(controller_options_check(&o, &e), 0);
        ck_assert_int_eq(o.webhook_mode, CONTROLLER_WEBHOOK_ENABLED);
        ck_assert_uint_eq(o.reuse_delay_ms, 0);
        ck_assert(!o.keep_on_conflict);
        ck_assert_int_eq(o.webhook_port, 9443);
        ck_assert_uint_eq(o.cert_life_ms, 365ULL * 24 * 3600 * 1000);
}

TEST(validates_certificate_lifetime)
{
        static const struct {
                const char *line;
                int want;
        } rows[] = { { "controller --cert-life=10s", 0 }, { "controller --cert-life=9s", -EINVAL },
                { "controller --cert-life=", -EINVAL }, { "controller --cert-life=400d", -EINVAL } };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                struct controller_options o;
                struct flags_result found;
                struct err e = {};
                char store[1024];

                ck_assert_int_eq(parse(&o, &found, store, rows[i].line, no_env, &e), 0);
                ck_assert_int_eq(controller_options_check(&o, &e), rows[i].want);
                ck_assert_int_eq(strncmp(e.text, "--cert-life", 11) == 0, rows[i].want < 0);
        }
}

TEST(reads_the_environment)
{
        struct controller_options o;
        struct flags_result found;
        struct err e = {};
        char store[1024];

        ck_assert_int_eq(parse(&o, &found, store, "controller --deployment=x", pod_env, &e), 0);
        ck_assert_str_eq(o.ns, "lb");
        ck_assert_str_eq(o.ml_secret, "ml");
        ck_assert_str_eq(o.deployment, "x");
        ck_assert_str_eq(o.pod_name, "pod-7");
}

static const struct {
        const char *line;
        int want; /* Expected result of controller_options_parse(). */
        int want_check;
        const char *ignored;
} command_line_cases[] = {
        /* Command lines from the charts and manifests of MetalLB 0.14 to 0.16. */
        { "c --port=7472 --log-level=info --tls-min-version=VersionTLS12", 0, 0, "" },
        { "c --port=7472 --log-level=info --cert-service-name=metallb-webhook-service --tls-min-version=VersionTLS12",
                0, 0, "" },
        { "c --port=9120 --log-level=info --webhook-mode=enabled --metrics-cert-dir=/etc/metrics", 0, 0, "" },
        { "c --port=9120 --health-probe-port=17472 --log-level=debug --lb-class=x --webhook-mode=disabled"
          " --tls-cipher-suites=A,B --tls-curve-preferences=29,23 --tls-min-version=VersionTLS12",
                0, 0, "" },
        { "c -port 9120 -log-level info -webhook-http2 -disable-cert-rotation=true -cert-dir=/x -webhook-secret=y",
                0, 0, "" },
        { "c --namespace=n --ml-secret-name=s --deployment=d --pod-name=p --kubeconfig=/k", 0, 0, "" },
        { "c --enable-pprof=true", 0, 0, "--enable-pprof" },
        { "c --enable-pprof --pprof-bind-address=:6060", 0, 0, "--enable-pprof, --pprof-bind-address" },
        { "c --port=0", 0, 0, "" },
        { "c --webhook-mode=onlywebhook", 0, 0, "" },
        { "c --reuse-delay=30s", 0, 0, "" },
        { "c --on-conflict=keep", 0, 0, "" },
        { "c --metrics-plain-http", 0, 0, "" },
        /* Values that parse, but fail validation. */
        { "c --webhook-mode=sometimes", 0, -EINVAL, "" },
        { "c --webhook-mode=", 0, -EINVAL, "" },
        { "c --reuse-delay=soon", 0, -EINVAL, "" },
        { "c --on-conflict=skip", 0, -EINVAL, "" },
        /* Usage errors. */
        { "c --no-such-flag", -EINVAL, 0, "" },
        { "c --port=x", -EINVAL, 0, "" },
        { "c --port=65536", -EINVAL, 0, "" },
        { "c --port", -EINVAL, 0, "" },
        { "c --bgp-debounce-timeout=1", -EINVAL, 0, "" }, /* This flag belongs to the speaker. */
        { "c --webhook-http2=maybe", -EINVAL, 0, "" },
};

TEST(parses_command_lines, .rows = ARRAY_LEN(command_line_cases))
{
        struct controller_options o;
        struct flags_result found = {};
        struct err e = {};
        char store[1024];
        int r = parse(&o, &found, store, command_line_cases[_i].line, no_env, &e);

        ck_assert_msg(r == command_line_cases[_i].want, "%s: %d %s", command_line_cases[_i].line, r, e.text);
        if (r < 0) {
                ck_assert_str_ne(e.text, "");
                return;
        }
        ck_assert_str_eq(found.ignored, command_line_cases[_i].ignored);
        r = controller_options_check(&o, &e);
        ck_assert_msg(
                r == command_line_cases[_i].want_check, "%s: %d %s", command_line_cases[_i].line, r, e.text);
        ck_assert((r < 0) == (e.text[0] != '\0'));
}

static const struct {
        const char *line;
        int port;
        bool plain;
} port_cases[] = {
        { "c", 9120, false },
        { "c --metrics-plain-http", 7472, true },
        { "c --metrics-plain-http --port=9120", 9120, true },
        { "c --port=0 --metrics-plain-http", 0, true },
        { "c --metrics-plain-http=false", 9120, false },
        /* The manifests of MetalLB 0.14 use this port, with probes over plain HTTP. */
        { "c --port=7472", 7472, true },
        { "c --port=7472 --metrics-plain-http=false", 7472, false },
        { "c --metrics-plain-http=false --port 7472", 7472, false },
        { "c --port=7473", 7473, false },
};

TEST(plain_metrics_flag_and_port_imply_each_other, .rows = ARRAY_LEN(port_cases))
{
        struct controller_options o;
        struct flags_result found;
        char store[1024];

        ck_assert_int_eq(parse(&o, &found, store, port_cases[_i].line, no_env, nullptr), 0);
        ck_assert_int_eq(o.port, port_cases[_i].port);
        ck_assert_int_eq(o.metrics_plain, port_cases[_i].plain);
}

static const struct {
        const char *text;
        int want;
        uint64_t ms;
} duration_cases[] = {
        { "0", 0, 0 },
        { "30", 0, 30000 },
        { "30s", 0, 30000 },
        { "5m", 0, 300000 },
        { "1h30m", 0, 5400000 },
        { "250ms", 0, 250 },
        { "1m1s1ms", 0, 61001 },
        { "366h", 0, 366ULL * 3600000 },
        { "8784h", 0, 366ULL * 24 * 3600000 },
        { "8785h", -EINVAL, 0 },
        { "99999999999999999999999s", -EINVAL, 0 },
        { "8784h8784h", -EINVAL, 0 },
        { "", -EINVAL, 0 },
        { "s", -EINVAL, 0 },
        { "-1s", -EINVAL, 0 },
        { "1.5s", 0, 1500 },
        { "1x", -EINVAL, 0 },
        { "1msx", -EINVAL, 0 },
        { "1m30", -EINVAL, 0 },
        { " 1s", -EINVAL, 0 },
        { "1s ", -EINVAL, 0 },
};

TEST(parses_durations, .rows = ARRAY_LEN(duration_cases))
{
        struct err e = {};
        uint64_t ms = 77;
        int r = controller_options_parse_duration(&ms, duration_cases[_i].text, &e);

        ck_assert_msg(r == duration_cases[_i].want, "\"%s\": %d", duration_cases[_i].text, r);
        ck_assert_uint_eq(ms, r < 0 ? 77 : duration_cases[_i].ms);
        ck_assert((r < 0) == (e.text[0] != '\0'));
}

UNIT_MAIN();
