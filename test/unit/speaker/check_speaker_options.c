/* SPDX-License-Identifier: Apache-2.0 */
/* Tests parsing and validation of the speaker's flags and environment variables. */
#include <errno.h>
#include <string.h>

#include "speaker/options.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

static char *no_env(const char *)
{
        return nullptr;
}

static char *pod_env(const char *name)
{
        static struct {
                char name[32], value[32];
        } vars[] = { { "METALLB_NODE_NAME", "n1" }, { "METALLB_POD_NAME", "speaker-x" },
                { "METALLB_NAMESPACE", "lb" }, { "METALLB_ML_BIND_ADDR", "192.0.2.1" },
                { "METALLB_ML_BIND_PORT", "7946" }, { "METALLB_ML_LABELS", "app=metallb" },
                { "METALLB_ML_SECRET_KEY_PATH", "/etc/ml_secret_key" }, { "METALLB_BGP_TYPE", "frr" },
                { "METALLB_HOST", "192.0.2.7" } };

        for (size_t i = 0; i < ARRAY_LEN(vars); i++)
                if (strcmp(name, vars[i].name) == 0)
                        return vars[i].value;
        return nullptr;
}

/* Splits @line at spaces and parses the result. The parsed strings point into @store. */
static int parse(struct speaker_options *o, struct flags_result *found, char *store, const char *line,
        char *(*env)(const char *), struct err *e)
{
        char *argv[LITERAL_ARGS_MAX];

        ck_assert_uint_lt(strlen(line), 1500);
        memcpy(store, line, strlen(line) + 1);
        return speaker_options_parse(o, found, literal_args(argv, store), argv, env, e);
}

TEST(defaults_match_metallb)
{
        struct speaker_options o;
        struct flags_result found;
        struct err e = {};
        char store[2000];

        ck_assert_int_eq(parse(&o, &found, store, "speaker", no_env, &e), 0);
        ck_assert_int_eq(o.port, 9120);
        ck_assert_int_eq(o.health_port, 17472);
        ck_assert_str_eq(o.log_level, "info");
        ck_assert_str_eq(o.lb_class, "");
        ck_assert_str_eq(o.exclude_file, "/etc/metallb/excludel2.yaml");
        ck_assert_int_eq(o.refresh_s, 30);
        ck_assert_int_eq(o.api_grace_ms, 1000);
        ck_assert(!o.ignore_exclude_lb && !o.metrics_plain && !o.ml_wan);
        ck_assert_str_eq(o.bgp_type, "");
        ck_assert(o.bgp && o.bgp_graceful_restart);
        ck_assert_str_eq(found.ignored, "");
}

TEST(environment_supplies_flag_values)
{
        struct speaker_options o;
        struct flags_result found;
        struct err e = {};
        char store[2000];

        ck_assert_int_eq(parse(&o, &found, store, "speaker --node-name=n2", pod_env, &e), 0);
        ck_assert_str_eq(o.node_name, "n2");
        ck_assert_str_eq(o.pod_name, "speaker-x");
        ck_assert_str_eq(o.ns, "lb");
        ck_assert_str_eq(o.ml_bind_addr, "192.0.2.1");
        ck_assert_str_eq(o.ml_bind_port, "7946");
        ck_assert_str_eq(o.ml_labels, "app=metallb");
        ck_assert_str_eq(o.ml_secret_key_path, "/etc/ml_secret_key");
        ck_assert_str_eq(o.bgp_type, "frr");
        ck_assert_str_eq(o.host, "192.0.2.7");
        ck_assert_int_eq(speaker_options_check(&o, &e), 0);
}

static const struct {
        const char *line;
        int parsed, checked;
        int port;
        const char *ignored;
} command_lines[] = {
        /* The arguments that the charts and manifests of MetalLB 0.14.3, 0.14.5 and 0.16.1 pass. */
        { "speaker --port=7472 --log-level=info", 0, 0, 7472, "" },
        { "speaker --port=7472 --log-level=info --host=localhost --enable-l2-service-status", 0, 0, 7472,
                "--host, --enable-l2-service-status" },
        { "speaker --port=9120 --log-level=debug --lb-class=x --ml-wan-config --ignore-exclude-lb "
          "--bgp-debounce-timeout=3000 --frrk8s-namespace=frr --tls-cipher-suites=a,b "
          "--tls-curve-preferences=29 --tls-min-version=VersionTLS12 --metrics-cert-dir=/etc/metrics",
                0, 0, 9120, "--bgp-debounce-timeout, --frrk8s-namespace" },
        { "speaker --health-probe-port=1 --frrk8s-secret-passthrough --pprof-bind-address=:1 --enable-pprof=true",
                0, 0, 9120, "--frrk8s-secret-passthrough, --pprof-bind-address, --enable-pprof" },
        { "speaker -namespace a -node-name b -pod-name c -host d -ml-bindaddr e -ml-bindport 1 -ml-labels g "
          "-ml-secret-key-path h -kubeconfig i",
                0, 0, 9120, "--host" },
        { "speaker --metrics-plain-http", 0, 0, 7472, "" },
        { "speaker --metrics-plain-http --port=9120", 0, 0, 9120, "" },
        { "speaker --port=0 --refresh-interval=0 --api-hold-ms=0 --exclude-file=/x", 0, 0, 0, "" },
        { "speaker --ml-bindport=x", 0, -EINVAL, 9120, "" },
        { "speaker --ml-bindport=65536", 0, -EINVAL, 9120, "" },
        { "speaker --ml-bindport=99999999999999999999", 0, -EINVAL, 9120, "" },
        { "speaker --ml-bindport=-1", 0, -EINVAL, 9120, "" },
        { "speaker --node-name=", 0, -EINVAL, 9120, "" },
        { "speaker --failover-time-ms=50 --restart-grace=0", 0, 0, 9120, "" },
        { "speaker --failover-time-ms=30000 --restart-grace=3600", 0, 0, 9120, "" },
        { "speaker --announce-rate=5", 0, 0, 9120, "" },
        { "speaker --announce-rate=1000", 0, 0, 9120, "" },
        { "speaker --announce-rate=4", 0, -EINVAL, 9120, "" },
        { "speaker --announce-rate=1001", -EINVAL, 0, 0, "" },
        { "speaker --failover-time-ms=49", -EINVAL, 0, 0, "" },
        { "speaker --failover-time-ms=30001", -EINVAL, 0, 0, "" },
        { "speaker --restart-grace=-1", -EINVAL, 0, 0, "" },
        { "speaker --restart-grace=3601", -EINVAL, 0, 0, "" },
        { "speaker --forwarding-check=on", 0, -EINVAL, 9120, "" },
        { "speaker --nonsense", -EINVAL, 0, 0, "" },
        { "speaker --port=65536", -EINVAL, 0, 0, "" },
        { "speaker --api-hold-ms=60001", -EINVAL, 0, 0, "" },
        { "speaker --webhook-mode=enabled", -EINVAL, 0, 0, "" },
};

static char *node_env(const char *name)
{
        static char node[] = "n1";

        return strcmp(name, "METALLB_NODE_NAME") == 0 ? node : nullptr;
}

static const struct {
        const char *line;
        int r, refresh_s;
} refresh_cases[] = {
        { "speaker", 0, 30 },
        { "speaker --refresh-interval=5", 0, 5 },
        { "speaker --gratuitous-arp-interval=60", 0, 60 }, /* As passed by the chart after 0.16.1. */
        { "speaker --gratuitous-arp-interval=60 --refresh-interval=5", 0, 60 },
        { "speaker --gratuitous-arp-interval=0", 0, 30 },
        { "speaker --gratuitous-arp-interval=0 --refresh-interval=0", 0, 0 },
        { "speaker --gratuitous-arp-interval=2147483647", 0, 86400 },
        { "speaker --gratuitous-arp-interval=2147483648", -EINVAL, 0 },
        { "speaker --gratuitous-arp-interval=-1", -EINVAL, 0 },
};

TEST(refresh_interval_accepts_both_flag_names, .rows = ARRAY_LEN(refresh_cases))
{
        struct speaker_options o;
        struct flags_result found;
        struct err e = {};
        char store[2000];

        ck_assert_int_eq(parse(&o, &found, store, refresh_cases[_i].line, node_env, &e), refresh_cases[_i].r);
        if (refresh_cases[_i].r == 0)
                ck_assert_int_eq(o.refresh_s, refresh_cases[_i].refresh_s);
}

static const struct {
        const char *line, *error;
        uint32_t ms;
} failback_cases[] = {
        { "speaker", "", 30000 },
        { "speaker --failback-delay=0", "", 0 },
        { "speaker --failback-delay 0x10", "", 16000 },
        { "speaker --failback-delay=never", "", FAILOVER_NO_FAILBACK },
        { "speaker -failback-delay never --port=7472", "", FAILOVER_NO_FAILBACK },
        { "speaker --failback-delay=5 --failback-delay=never", "", FAILOVER_NO_FAILBACK },
        { "speaker --failback-delay=never --failback-delay=0", "", 0 },
        { "speaker -- --failback-delay=never", "", 30000 },
        { "speaker --failback-delay", "flag needs an argument: -failback-delay", 0 },
        { "speaker --failback-delay=-1", "invalid value \"-1\" for flag -failback-delay: must be 0 to 3600",
                0 },
        { "speaker --failback-delay=x --failback-delay=never",
                "invalid value \"x\" for flag -failback-delay: not an integer", 0 },
};

TEST(failback_delay_is_a_number_or_never, .rows = ARRAY_LEN(failback_cases))
{
        struct speaker_options o;
        struct flags_result found;
        struct err e = {};
        char store[2000];
        int r = parse(&o, &found, store, failback_cases[_i].line, node_env, &e);

        ck_assert_str_eq(e.text, failback_cases[_i].error);
        ck_assert_int_eq(r, e.text[0] ? -EINVAL : 0);
        if (r == 0)
                ck_assert_uint_eq(speaker_options_failback_ms(&o), failback_cases[_i].ms);
}

TEST(failover_flags_have_defaults, .rows = 3)
{
        static const char *const lines[] = { [FAILOVER_FORWARDING_ACT] = "speaker",
                [FAILOVER_FORWARDING_WARN] = "speaker --forwarding-check=warn",
                [FAILOVER_FORWARDING_OFF] = "speaker --forwarding-check=off" };
        struct speaker_options o;
        struct flags_result found;
        struct err e = {};
        char store[2000];

        ck_assert_int_eq(parse(&o, &found, store, lines[_i], node_env, &e), 0);
        ck_assert_int_eq(speaker_options_check(&o, &e), 0);
        ck_assert_int_eq(speaker_options_forwarding(&o), _i);
        ck_assert_int_eq(o.failover_ms, FAILOVER_TIME_MS);
        ck_assert_int_eq(o.restart_grace_s, 60);
}

TEST(command_lines_are_parsed_and_validated, .rows = ARRAY_LEN(command_lines))
{
        struct speaker_options o;
        struct flags_result found;
        struct err e = {};
        char store[2000];

        ck_assert_msg(
                parse(&o, &found, store, command_lines[_i].line, node_env, &e) == command_lines[_i].parsed,
                "%s: %s", command_lines[_i].line, e.text);
        ck_assert_msg((e.text[0] != '\0') == (command_lines[_i].parsed < 0), "%s", command_lines[_i].line);
        if (command_lines[_i].parsed < 0)
                return;
        ck_assert_int_eq(o.port, command_lines[_i].port);
        ck_assert_str_eq(found.ignored, command_lines[_i].ignored);
        ck_assert_msg(speaker_options_check(&o, &e) == command_lines[_i].checked, "%s: %s",
                command_lines[_i].line, e.text);
        ck_assert_msg((e.text[0] != '\0') == (command_lines[_i].checked < 0), "%s", command_lines[_i].line);
}

static const struct {
        /* The last two are nullptr if the settings must be rejected. */
        const char *bind, *host, *listens, *advertised;
} memberlist_cases[] = {
        { "192.0.2.1", "", "192.0.2.1", "192.0.2.1" },
        { "192.0.2.1", "192.0.2.9", "192.0.2.1", "192.0.2.1" },
        { "0.0.0.0", "192.0.2.9", "0.0.0.0", "192.0.2.9" },
        { "::", "2001:db8::9", "::", "2001:db8::9" },
        { "::", "192.0.2.9", "0.0.0.0", "192.0.2.9" },
        { "0.0.0.0", "", nullptr, nullptr },
        { "::", "localhost", nullptr, nullptr },
        { "eth0", "192.0.2.9", nullptr, nullptr },
};

TEST(memberlist_bind_and_advertise_addresses, .rows = ARRAY_LEN(memberlist_cases))
{
        const struct speaker_options o = { .ml_bind_addr = memberlist_cases[_i].bind,
                .host = memberlist_cases[_i].host };
        const char *listens = memberlist_cases[_i].listens;
        char text[IP_TEXT_MAX];
        struct err e = {};
        struct ip bind, at;

        ck_assert_int_eq(speaker_options_memberlist_addrs(&bind, &at, &o, &e), listens ? 0 : -EINVAL);
        ck_assert_int_eq(e.text[0] == '\0', listens != nullptr);
        if (!listens)
                return;
        ck_assert_str_eq(ip_format(&bind, text), listens);
        ck_assert_str_eq(ip_format(&at, text), memberlist_cases[_i].advertised);
}

TEST(usage_names_every_flag)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct speaker_options o;
        struct flags_result found;
        struct err e = {};
        char store[2000];

        ck_assert_int_eq(parse(&o, &found, store, "speaker --help", no_env, &e), 0);
        ck_assert(found.help);
        flags_usage(&out, &speaker_flags, "speaker");
        ck_assert(buf_ok(&out));
        for (size_t i = 0; i < speaker_flags.n_defs; i++)
                ck_assert_msg(strstr(buf_str(&out), speaker_flags.defs[i].name) != nullptr, "%s",
                        speaker_flags.defs[i].name);
}

UNIT_MAIN();
