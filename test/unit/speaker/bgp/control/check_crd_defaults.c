/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the defaults that the CRDs' descriptions state with those that the code sets. A description may state such a
 * default only if it has a row here. Otherwise it must name the flag. */
#include <regex.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/yaml.h"
#include "speaker/bgp/control/peer_settings.h"
#include "speaker/bgp/session/policy.h"
#include "test/lib/files.h"
#include "test/lib/unit.h"

/* A sentence that speaks of a default, and then gives a number. */
#define STATES_A_DEFAULT "(default|absent|unset|omitted)[^.]*([ (][0-9]|third|half|twice)"

static struct object *decode(int (*decoder)(struct object **, const cJSON *), const char *spec)
{
        CLEANUP(buf_fini) struct buf yaml = {};
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct object *o = nullptr;

        buf_addf(&yaml, "{apiVersion: metallb.io/v1beta2, metadata: {name: a}, spec: {%s}}", spec);
        ck_assert_int_eq(yaml_parse(&json, buf_str(&yaml), yaml.len, nullptr), 0);
        ck_assert_int_eq(decoder(&o, json), 0);
        return o;
}

#define PEER "myASN: 1, peerASN: 1, peerAddress: 192.0.2.1"

/* Returns the settings of a BGPPeer whose BFDProfile is empty. */
static struct bgp_settings settings_of(const char *spec, enum bgp_mode mode)
{
        CLEANUP(object_freep) struct object *peer = decode(bgppeer_decode, spec);
        CLEANUP(object_freep) struct object *profile = decode(bfdprofile_decode, "");
        const struct bgpconf_entry entry = { .active = peer,
                .peer = { .password = "", .bfd = (const struct bfdprofile *)profile } };
        const struct bgp_options options = { .mode = mode, .restart_time_s = 1 };
        struct bgp_settings s;

        ck_assert_int_eq(bgp_peer_settings(&s, &entry, &options, nullptr), 0);
        return s;
}

static unsigned hold_time_s(const char *spec, enum bgp_mode mode)
{
        const struct bgp_settings s = settings_of(spec, mode);

        return bgp_policy_open(&s, &(struct bgp_link){}, &(struct bgp_history){}).hold_time_s;
}

static void describe_hold_time(struct buf *b)
{
        ck_assert_uint_eq(hold_time_s(PEER, BGP_MODE_FRR), hold_time_s(PEER, BGP_MODE_FRR_K8S));
        buf_addf(b,
                "If absent, it is %u times keepaliveTime, or else %us in the native mode and %us in the other modes.",
                hold_time_s(PEER ", keepaliveTime: 10s", BGP_MODE_NATIVE) / 10,
                hold_time_s(PEER, BGP_MODE_NATIVE), hold_time_s(PEER, BGP_MODE_FRR));
}

static void describe_keepalive_time(struct buf *b)
{
        const struct bgp_settings s = settings_of(PEER, BGP_MODE_NATIVE);
        unsigned last_with_less = 0;

        for (unsigned hold_s = 3; hold_s <= UINT16_MAX; hold_s++) {
                const uint32_t third_ms = 1000 * hold_s / 3;
                const uint32_t ms = bgp_policy_keepalive_ms(
                        &s, &(struct bgp_negotiated){ .hold_time_s = (uint16_t)hold_s });

                if (ms != third_ms)
                        last_with_less = hold_s;
                if (ms > third_ms)
                        ck_abort_msg("%u ms for a hold time of %u s", ms, hold_s);
        }
        buf_addf(b, "The default is a third of the hold time, but can be less for a hold time below %us.",
                last_with_less + 1);
}

static unsigned local_pref(enum bgp_mode mode)
{
        const struct bgp_settings s = settings_of(PEER, mode);

        return bgp_policy_path(&s, &(struct bgp_negotiated){}, &(struct bgp_next_hop){}).default_local_pref;
}

static void describe_local_pref(struct buf *b)
{
        ck_assert_uint_eq(local_pref(BGP_MODE_FRR), local_pref(BGP_MODE_FRR_K8S));
        buf_addf(b, "0 or absent means %u, or %u in the native mode.", local_pref(BGP_MODE_FRR),
                local_pref(BGP_MODE_NATIVE));
}

static void describe_graceful_restart(struct buf *b)
{
        buf_addf(b, "The routes are kept for --bgp-restart-time, and with true for at least %us.",
                settings_of(PEER ", enableGracefulRestart: true", BGP_MODE_NATIVE).restart_time_s);
}

#define DESCRIBE_BFD(member) \
        static void describe_##member(struct buf *b) \
        { \
                buf_addf(b, "The default is %u.", (unsigned)settings_of(PEER, BGP_MODE_NATIVE).bfd.member); \
        }
DESCRIBE_BFD(detect_multiplier)
DESCRIBE_BFD(echo_interval_ms)
DESCRIBE_BFD(minimum_ttl)
DESCRIBE_BFD(receive_interval_ms)
DESCRIBE_BFD(transmit_interval_ms)

static const struct {
        const char *field;
        void (*describe)(struct buf *b); /* Appends the last sentence of the description. */
        size_t n_versions;
} defaults[] = {
        { "holdTime", describe_hold_time, 2 },
        { "keepaliveTime", describe_keepalive_time, 2 },
        { "localPref", describe_local_pref, 1 },
        { "enableGracefulRestart", describe_graceful_restart, 1 },
        { "detectMultiplier", describe_detect_multiplier, 1 },
        { "echoInterval", describe_echo_interval_ms, 1 },
        { "minimumTtl", describe_minimum_ttl, 1 },
        { "receiveInterval", describe_receive_interval_ms, 1 },
        { "transmitInterval", describe_transmit_interval_ms, 1 },
};

/* Returns the length of a description without the sentence that its row compares. */
static size_t compare(const char *field, const char *description, size_t *n_compared)
{
        CLEANUP(buf_fini) struct buf want = {};
        const size_t len = strlen(description);

        for (size_t i = 0; i < ARRAY_LEN(defaults); i++) {
                if (strcmp(defaults[i].field, field) != 0)
                        continue;
                defaults[i].describe(&want);
                n_compared[i]++;
        }
        ck_assert_msg(want.len <= len && strcmp(description + len - want.len, buf_str(&want)) == 0,
                "the description of %s must end with \"%s\", but is \"%s\"", field, buf_str(&want),
                description);
        return len - want.len;
}

static void check_descriptions(const cJSON *json, const regex_t *states_a_default, size_t *n_compared)
{
        const char *description = json_str_at(json, "description", nullptr);
        const cJSON *child;

        if (description) {
                CLEANUP(buf_fini) struct buf rest = {};

                buf_add(&rest, description,
                        compare(json->string ? json->string : "", description, n_compared));
                ck_assert_msg(regexec(states_a_default, buf_str(&rest), 0, nullptr, 0) == REG_NOMATCH,
                        "no test compares the default in \"%s\": add a row to this test, or name the flag",
                        description);
        }
        cJSON_ArrayForEach (child, json)
                check_descriptions(child, states_a_default, n_compared);
}

TEST(descriptions_state_the_defaults_of_the_code)
{
        CLEANUP(json_deletep) cJSON *manifests = files_read_manifests();
        size_t n_compared[ARRAY_LEN(defaults)] = {};
        regex_t states_a_default;

        ck_assert_int_eq(
                regcomp(&states_a_default, STATES_A_DEFAULT, REG_EXTENDED | REG_ICASE | REG_NOSUB), 0);
        check_descriptions(manifests, &states_a_default, n_compared);
        regfree(&states_a_default);
        for (size_t i = 0; i < ARRAY_LEN(defaults); i++)
                ck_assert_msg(n_compared[i] == defaults[i].n_versions, "%zu descriptions of %s",
                        n_compared[i], defaults[i].field);
}

UNIT_MAIN();
