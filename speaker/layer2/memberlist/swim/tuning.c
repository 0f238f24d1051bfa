/* SPDX-License-Identifier: Apache-2.0 */
/* Defines memberlist's LAN and WAN profiles and parses the JSON tuning file. */
#include "speaker/layer2/memberlist/swim/tuning.h"

#include <errno.h>
#include <math.h>
#include <string.h>
#include <strings.h>

#include "common/base/duration.h"
#include "common/base/json.h"

const struct tuning tuning_lan = {
        .tcp_timeout = 10000,
        .push_pull_interval = 30000,
        .probe_interval = 1000,
        .probe_timeout = 500,
        .gossip_interval = 200,
        .gossip_to_dead = 30000,
        .indirect_checks = 3,
        .retransmit_mult = 4,
        .suspicion_mult = 4,
        .suspicion_max_mult = 6,
        .awareness_max = 8,
        .gossip_nodes = 3,
        .udp_buffer = 1400,
        .verify_incoming = true,
        .verify_outgoing = true,
        .compress = true,
};

const struct tuning tuning_wan = {
        .tcp_timeout = 30000,
        .push_pull_interval = 60000,
        .probe_interval = 5000,
        .probe_timeout = 3000,
        .gossip_interval = 500,
        .gossip_to_dead = 60000,
        .indirect_checks = 3,
        .retransmit_mult = 4,
        .suspicion_mult = 6,
        .suspicion_max_mult = 6,
        .awareness_max = 8,
        .gossip_nodes = 4,
        .udp_buffer = 1400,
        .verify_incoming = true,
        .verify_outgoing = true,
        .compress = true,
};

constexpr int DAY_MS = 86400000;
constexpr int NS_PER_MS = 1000000;

/* Parses a duration such as "300ms", "1.5h" or "2h45m" like Go's time.ParseDuration, rounding up to whole
 * milliseconds. The maximum is one day. */
static int parse_duration(uint32_t *ret_ms, const char *text)
{
        double seconds;

        if (*text == '-')
                return -EINVAL;
        if (!duration_parse(&seconds, text))
                return -EINVAL;
        if (seconds > DAY_MS / 1000.0)
                return -ERANGE;
        *ret_ms = (uint32_t)((llround(seconds * 1e9) + NS_PER_MS - 1) / NS_PER_MS);
        return 0;
}

enum tuning_value_type { VALUE_DURATION, VALUE_COUNT, VALUE_BOOLEAN };

static const struct tuning_key {
        const char *name;
        enum tuning_value_type kind;
        size_t offset; /* Offset in struct tuning. SIZE_MAX: the value is validated but not used. */
        uint32_t min, max;
} keys[] = {
#define K(name, kind, member, ...) { name, kind, offsetof(struct tuning, member), __VA_ARGS__ }
        K("TCPTimeout", VALUE_DURATION, tcp_timeout, 1, DAY_MS),
        K("IndirectChecks", VALUE_COUNT, indirect_checks, 0, 100),
        K("RetransmitMult", VALUE_COUNT, retransmit_mult, 1, 100),
        K("SuspicionMult", VALUE_COUNT, suspicion_mult, 1, 100),
        K("SuspicionMaxTimeoutMult", VALUE_COUNT, suspicion_max_mult, 1, 100),
        /* 0 disables periodic push/pull, as in memberlist. */
        K("PushPullInterval", VALUE_DURATION, push_pull_interval, 0, DAY_MS),
        K("ProbeTimeout", VALUE_DURATION, probe_timeout, 1, DAY_MS),
        K("ProbeInterval", VALUE_DURATION, probe_interval, 1, DAY_MS),
        K("DisableTcpPings", VALUE_BOOLEAN, no_tcp_pings, 0, 1),
        K("AwarenessMaxMultiplier", VALUE_COUNT, awareness_max, 1, 100),
        K("GossipNodes", VALUE_COUNT, gossip_nodes, 1, 100),
        K("GossipInterval", VALUE_DURATION, gossip_interval, 1, DAY_MS),
        K("GossipToTheDeadTime", VALUE_DURATION, gossip_to_dead, 0, DAY_MS),
        K("GossipVerifyIncoming", VALUE_BOOLEAN, verify_incoming, 0, 1),
        K("GossipVerifyOutgoing", VALUE_BOOLEAN, verify_outgoing, 0, 1),
        K("EnableCompression", VALUE_BOOLEAN, compress, 0, 1),
        K("UDPBufferSize", VALUE_COUNT, udp_buffer, 512, 65507),
        /* Unused, because received messages are processed immediately instead of being queued. */
        { "HandoffQueueDepth", VALUE_COUNT, SIZE_MAX, 1, 1000000 },
        { "QueueCheckInterval", VALUE_DURATION, SIZE_MAX, 0, DAY_MS },
#undef K
};

static int read_key(struct tuning *t, const struct tuning_key *k, const cJSON *v, struct err *e)
{
        uint32_t n = 0;

        if (k->kind == VALUE_DURATION) {
                if (!cJSON_IsString(v))
                        return err_set(e, -EINVAL, "%s: must be a duration such as \"500ms\"", k->name);
                if (parse_duration(&n, v->valuestring) < 0)
                        return err_set(e, -EINVAL, "%s: must be a duration of at most a day, not \"%.40s\"",
                                k->name, v->valuestring);
        } else if (k->kind == VALUE_COUNT) {
                if (!cJSON_IsNumber(v) || !(v->valuedouble >= 0 && v->valuedouble <= UINT32_MAX) ||
                        (uint32_t)v->valuedouble != v->valuedouble)
                        return err_set(e, -EINVAL, "%s: must be an integer", k->name);
                n = (uint32_t)v->valuedouble;
        } else {
                if (!cJSON_IsBool(v))
                        return err_set(e, -EINVAL, "%s: must be true or false", k->name);
                n = cJSON_IsTrue(v) != 0;
        }
        if (n < k->min || n > k->max)
                return err_set(e, -EINVAL, "%s: %u is not between %u and %u%s", k->name, n, k->min, k->max,
                        k->kind == VALUE_DURATION ? " ms" : "");
        if (k->offset == SIZE_MAX)
                return 0;
        if (k->kind == VALUE_BOOLEAN)
                memcpy((char *)t + k->offset, &(bool){ n == 1 }, sizeof(bool));
        else
                memcpy((char *)t + k->offset, &n, sizeof(n));
        return 0;
}

/* Returns the line number of the syntax error in text that json_parse() rejected. */
static unsigned syntax_error_line(const char *json, size_t n)
{
        const char *end = json;
        unsigned line = 1;

        cJSON_Delete(cJSON_ParseWithLengthOpts(json, n, &end, false));
        /* If extra text follows the object, skip newlines to reach that text. */
        while (end + 1 < json + n && strchr("\r\n", *end))
                end++;
        for (const char *p = json; p < end; p++)
                line += *p == '\n';
        return line;
}

int tuning_parse(struct tuning *ret, const char *json, size_t n, struct err *e)
{
        CLEANUP(json_deletep) cJSON *root = nullptr;
        struct tuning t = tuning_lan;
        const cJSON *v;
        int r = json_parse(&root, json, n);

        static_assert(sizeof(unsigned) == sizeof(uint32_t), "counts and times are stored alike");
        if (r == ERR_MALFORMED)
                return err_set(e, -EINVAL, "line %u: invalid JSON", syntax_error_line(json, n));
        if (r < 0 || !cJSON_IsObject(root))
                return err_set(e, -EINVAL, "must be a JSON object");
        cJSON_ArrayForEach (v, root) {
                size_t i = 0;

                while (i < ARRAY_LEN(keys) && strcasecmp(keys[i].name, v->string) != 0)
                        i++;
                if (i == ARRAY_LEN(keys) || cJSON_IsNull(v))
                        continue;
                r = read_key(&t, &keys[i], v, e);
                if (r < 0)
                        return r;
        }

        *ret = t;
        return 0;
}
