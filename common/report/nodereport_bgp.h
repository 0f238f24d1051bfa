/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* nodereport_bgp - the member "bgp" of a node report (nodereport.h). Pure: no I/O, clock or logging.
 *
 *   {"mode":MODE,"starting":B,"nostatus":B,"expects":B,"paused":B,"problems":[TEXT],
 *    "sessions":[{"n":PEER,"s":"Established|Connecting|Down|Ignored","addr":ADDRESS,"since":TIME,"v4":B,"v6":B,
 *                 "sent":N,"restart":SECONDS,"detect":MS,"nodetect":B,"bfd":"Down|Up","err":TEXT,"warn":TEXT}],
 *    "omitted":N}
 *
 * The member takes at most NODEREPORT_BGP_MAX bytes, so neither protocol can crowd out the other. If it would be
 * larger, the sessions' texts are shortened and then left out. Only then are sessions dropped, the established
 * ones last. */
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/ip.h"
#include "common/base/json.h"

constexpr int NODEREPORT_BGP_MAX = 16384;
constexpr int NODEREPORT_TEXT_MAX = 512; /* The encoder shortens a longer text. */
constexpr int NODEREPORT_PROBLEMS_MAX = 8; /* The encoder drops further problems. */

/* The states of RFC 4271 before Established are not told apart, because a session that keeps failing passes
 * through them every few seconds, and each change of the report is a write. */
enum nodereport_session_state {
        NODEREPORT_SESSION_ESTABLISHED,
        /* No attempt has ended since the speaker started or the peer changed. */
        NODEREPORT_SESSION_CONNECTING,
        NODEREPORT_SESSION_DOWN, /* An attempt or the session has failed, and the speaker keeps trying. */
        /* The speaker does not try, for example because the BGPPeer is invalid. */
        NODEREPORT_SESSION_IGNORED,
        NODEREPORT_N_SESSION_STATES
};

enum nodereport_bfd { NODEREPORT_BFD_OFF, NODEREPORT_BFD_DOWN, NODEREPORT_BFD_UP };

/* One BGPPeer that selects this node. The encoder treats a null text as "". */
struct nodereport_session {
        const char *peer; /* The name of the BGPPeer. */
        const char *address; /* The router's IP address, or the interface of an unnumbered peer. */
        enum nodereport_session_state state;
        int64_t since_s; /* Unix time at which `state` began; 0 if unknown. */
        /* Established: routes of that family are sent, because both sides have named it and it has a next hop. */
        bool has_ipv4, has_ipv6;
        uint32_t n_prefixes; /* Prefixes sent. The count may lag behind, so no verdict depends on it. */
        /* Established: the time for which the router keeps the routes while the speaker restarts; 0 without
         * graceful restart. */
        uint32_t restart_time_s;
        /* Established: the time after which the router drops the routes of a dead node, by BFD or the hold timer.
         * 0 if it never does, or in a format before 5. */
        uint32_t detection_ms;
        bool has_no_detection;
        enum nodereport_bfd bfd;
        /* The last failure with its likely cause and fix, which stays after a recovery; or why the peer is
         * ignored. It has no final full stop, and nothing that differs from one attempt to the next. */
        const char *error;
        /* A current problem that does not end the session, such as the use of the last valid version of the
         * BGPPeer, or a BFD port that is taken. */
        const char *warning;
};

struct nodereport_bgp {
        /* METALLB_BGP_TYPE: "native", "frr" or "frr-k8s". nullptr if the speaker does not speak BGP, because
         * of --bgp=false or because it writes a format before 4. The report then has no member "bgp". */
        const char *mode;
        bool is_starting; /* The speaker still waits for its first lists, so sessions may be missing. */
        /* The speaker cannot write ServiceBGPStatuses, so their absence means nothing. */
        bool lacks_statuses;
        /* The speaker is not Ready yet, and the node had a session before this speaker, or may have had. */
        bool expects_session;
        bool pauses_rollout; /* The speaker works, but stays unready. The first problem says why. */
        /* What the speaker cannot do, each with its fix: a denied list or write, or a limit that was reached. */
        const char **problems;
        size_t n_problems;
        struct nodereport_session *sessions;
        size_t n_sessions;
        /* Sessions that did not fit into a decoded report. The encoder ignores this field. */
        size_t n_omitted;
};

const char *nodereport_session_state_name(enum nodereport_session_state state);
const char *nodereport_bfd_name(enum nodereport_bfd state); /* Returns "" for NODEREPORT_BFD_OFF. */
/* Returns nullptr if the report lists no session with the BGPPeer @peer. */
const struct nodereport_session *nodereport_find_session(const struct nodereport_bgp *bgp, const char *peer);
/* Returns true if @s, which may be nullptr, is established and sends routes of @family. */
bool nodereport_session_carries(const struct nodereport_session *s, enum ip_family family);

/* Returns a small copy, with only expects_session and each session's peer, state, since_s and n_prefixes. */
const struct nodereport_bgp *nodereport_bgp_copy_states(struct arena *a, const struct nodereport_bgp *report);

/* The two halves that nodereport_encode() and nodereport_decode() call. The encoder sorts the sessions. */
void nodereport_bgp_encode(struct buf *out, struct nodereport_bgp *bgp);
void nodereport_bgp_decode(struct nodereport_bgp *ret, struct arena *a, const cJSON *json);
