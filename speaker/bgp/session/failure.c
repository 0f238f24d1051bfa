/* SPDX-License-Identifier: Apache-2.0 */
/* The likely causes of a session's failures, and their fixes. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/failure.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

constexpr int ERROR_WAIT_MS = 330000; /* After an error, BIRD turns a neighbor away for up to 300 s. */
constexpr int ICMP_GAP_MS = 20000; /* Routers limit the rate of ICMP errors, so some attempts get none. */

#define OTHER_DAEMON_FIX "set sourceAddress to another address of the node, or peer with another router"

struct bgp_failure bgp_failure_of(enum bgp_failure_kind kind, const char *fmt, ...)
{
        struct bgp_failure f = { .kind = kind };
        va_list args;

        va_start(args, fmt);
        (void)vsnprintf(f.text, sizeof(f.text), fmt, args); /* The longest reason of a router fits. */
        va_end(args);
        return f;
}

static const char *families_name(unsigned families)
{
        switch (families) {
        case BGP_AFI_IPV6: return "IPv6";
        case BGP_AFI_IPV4 | BGP_AFI_IPV6: return "IPv4 or IPv6";
        default: return "IPv4";
        }
}

/* ---- TCP ---- */

static const char *multihop_hint(const struct bgp_settings *s)
{
        bool may_be_too_far = bgp_policy_ttl(s) == 1 && !bgp_policy_is_unnumbered(s);

        return may_be_too_far ? ", and set ebgpMultiHop if the router is not on the node's subnet" : "";
}

static const char *white_space_hint(const struct bgp_settings *s)
{
        bool has_white_space = isspace(s->password[0]) || isspace(s->password[s->password_len - 1]);

        return has_white_space
                ? ". The password begins or ends with white space, which is part of the key; `echo` "
                  "without -n adds a newline"
                : "";
}

static struct bgp_failure timed_out(const struct bgp_settings *s)
{
        if (s->password_len > 0)
                return bgp_failure_of(BGP_FAILURE_PASSWORD_TIMEOUT,
                        "the connection timed out, as it does when the TCP MD5 passwords differ; check that the router "
                        "is up and has the same password for this node%s%s",
                        multihop_hint(s), white_space_hint(s));
        return bgp_failure_of(BGP_FAILURE_TIMEOUT,
                "the connection timed out; check that the router is up, that no firewall drops TCP port %u, and "
                "whether the router requires a password%s",
                s->port, multihop_hint(s));
}

static struct bgp_failure connect_failed(const struct bgp_settings *s, int error)
{
        bool lacks_scope = error == -EINVAL && ip_is_link_local(&s->address);

        if (lacks_scope)
                return bgp_failure_of(BGP_FAILURE_UNREACHABLE,
                        "a link-local peerAddress does not say which link to use; set interface instead");
        if (error == -ETIMEDOUT)
                return timed_out(s);
        if (error == -ECONNREFUSED)
                return bgp_failure_of(BGP_FAILURE_REFUSED,
                        "connection refused; check that the router runs BGP on TCP port %u and has this node as a "
                        "neighbor",
                        s->port);
        return bgp_failure_of(BGP_FAILURE_UNREACHABLE,
                "the router is unreachable (%s); check its address, and the node's routes and firewall%s",
                err_name(error), multihop_hint(s));
}

static struct bgp_failure bind_failed(const struct bgp_settings *s, int error)
{
        char source[IP_TEXT_MAX];

        (void)ip_format(&s->source, source);
        if (error == -EAFNOSUPPORT)
                return bgp_failure_of(BGP_FAILURE_NO_SOURCE_ADDRESS,
                        "sourceAddress %s and the router's address are of different IP families; change or remove "
                        "sourceAddress",
                        source);
        return bgp_failure_of(BGP_FAILURE_NO_SOURCE_ADDRESS,
                "the node cannot use sourceAddress %s (%s); limit the BGPPeer with nodeSelectors to the node that "
                "has this address",
                source, err_name(error));
}

struct bgp_failure bgp_failure_connecting(const struct bgp_settings *s, enum bgp_connect_step step, int error)
{
        switch (step) {
        case BGP_STEP_SOCKET:
                return bgp_failure_of(BGP_FAILURE_SOCKET,
                        "the speaker cannot open a socket (%s); check that the node supports %s, and its limit on "
                        "open files",
                        err_name(error), families_name(bgp_afi_of(&s->address)));
        case BGP_STEP_DEVICE:
                return bgp_failure_of(BGP_FAILURE_NO_DEVICE,
                        "the node cannot use the %s \"%s\" (%s); create it, or limit the BGPPeer with nodeSelectors",
                        bgp_policy_is_unnumbered(s) ? "interface" : "VRF", bgp_policy_device(s),
                        err_name(error));
        case BGP_STEP_PASSWORD:
                return bgp_failure_of(BGP_FAILURE_SOCKET,
                        "the node's kernel rejects TCP MD5 (%s); use a kernel with CONFIG_TCP_MD5SIG outside FIPS "
                        "mode, or remove the password",
                        err_name(error));
        case BGP_STEP_SOURCE: return bind_failed(s, error);
        default: return connect_failed(s, error);
        }
}

struct bgp_failure bgp_failure_lost(int error)
{
        return bgp_failure_of(BGP_FAILURE_CONNECTION_LOST,
                "the connection ended without a NOTIFICATION (%s); check the network and the router's log",
                error < 0 ? err_name(error) : "closed by the router");
}

struct bgp_failure bgp_failure_closed_at_once(const struct bgp_settings *s, const struct ip *local)
{
        char text[IP_TEXT_MAX];

        return bgp_failure_of(BGP_FAILURE_CLOSED_AT_ONCE,
                "the router accepted the connection and closed it without a reason; check that the router has %s as "
                "an enabled neighbor%s",
                ip_format(local, text), s->has_bfd ? ", and that BFD is up" : "");
}

struct bgp_failure bgp_failure_other_daemon(const struct ip *local)
{
        char text[IP_TEXT_MAX];

        return bgp_failure_of(BGP_FAILURE_OTHER_DAEMON,
                "another BGP daemon on the node, such as Calico's, or a second BGPPeer is connected to the router from "
                "%s, and a router keeps one session for each address; " OTHER_DAEMON_FIX,
                ip_format(local, text));
}

/* ---- BGP ---- */

/* Appends the fix for the router's NOTIFICATION, if one is known. */
static enum bgp_failure_kind add_fix(struct buf *text, uint16_t code, const struct bgp_open *sent)
{
        switch (code) {
        case BGP_ERROR_BAD_PEER_AS:
                buf_addf(text,
                        "; it expects another AS number than %u, so correct myASN, localASN or the router",
                        sent->asn);
                return BGP_FAILURE_WRONG_AS;
        case BGP_ERROR_UNSUPPORTED_CAPABILITY:
                buf_addf(text, "; check that the router has %s unicast enabled for this node",
                        families_name(sent->capabilities.families));
                return BGP_FAILURE_NO_COMMON_FAMILY;
        case BGP_CEASE_COLLISION:
                buf_adds(text,
                        "; if another BGP daemon on the node, such as Calico's, has a session with the router, " OTHER_DAEMON_FIX);
                break;
        case BGP_ERROR_UNACCEPTABLE_HOLD_TIME:
                buf_addf(text, "; it refuses %u s, so set holdTime to at least its minimum",
                        sent->hold_time_s);
                break;
        case BGP_ERROR_BAD_IDENTIFIER:
                buf_adds(text, "; set a routerID that no other BGP speaker has");
                break;
        case BGP_ERROR_HOLD_TIMER_EXPIRED:
                buf_adds(text, "; check for packet loss or a stalled node, or set a longer holdTime");
                break;
        case BGP_CEASE_MAXIMUM_PREFIXES:
                buf_adds(text, "; raise the router's limit, or set aggregationLength");
                break;
        case BGP_CEASE_PEER_DECONFIGURED:
        case BGP_CEASE_CONNECTION_REJECTED:
                buf_adds(text, "; check that it has this node as a neighbor");
                break;
        default: break;
        }
        return BGP_FAILURE_NOTIFICATION;
}

struct bgp_failure bgp_failure_received(const struct bgp_error *e, const struct bgp_open *sent)
{
        CLEANUP(buf_fini) struct buf text = {};
        enum bgp_failure_kind kind;

        bgp_error_describe(&text, e);
        kind = add_fix(&text, e->code, sent);
        return bgp_failure_of(kind, "the router sent NOTIFICATION %s", buf_str(&text));
}

struct bgp_failure bgp_failure_invalid_message(const struct bgp_error *e)
{
        CLEANUP(buf_fini) struct buf text = {};

        bgp_error_describe(&text, e);
        return bgp_failure_of(BGP_FAILURE_PROTOCOL,
                "the router sent an invalid message, error %s; check peerPort and the router's configuration",
                buf_str(&text));
}

struct bgp_failure bgp_failure_wrong_as(const struct bgp_settings *s, uint32_t remote_asn)
{
        if (s->remote_as == BGP_REMOTE_AS_FIXED)
                return bgp_failure_of(BGP_FAILURE_WRONG_AS,
                        "the router has AS %u, but peerASN is %u; correct peerASN or the router", remote_asn,
                        s->peer_asn);
        return bgp_failure_of(BGP_FAILURE_WRONG_AS,
                "the router has AS %u, but dynamicASN is %s and myASN is %u; correct dynamicASN or the router",
                remote_asn, s->remote_as == BGP_REMOTE_AS_INTERNAL ? "internal" : "external", s->my_asn);
}

struct bgp_failure bgp_failure_no_common_family(unsigned families)
{
        return bgp_failure_of(BGP_FAILURE_NO_COMMON_FAMILY,
                "the router does not offer %s unicast; enable that address family for this node on the router",
                families_name(families));
}

struct bgp_failure bgp_failure_unsent(unsigned families, bool is_negotiated)
{
        const char *name = families_name(families);

        if (!is_negotiated)
                return bgp_failure_of(BGP_FAILURE_FAMILY_REFUSED,
                        "%s routes are not sent, because the router does not offer that address family; enable it for "
                        "this node on the router",
                        name);
        return bgp_failure_of(BGP_FAILURE_NO_NEXT_HOP,
                "%s routes are not sent, because they have no next hop; add an %s address to the session's interface%s",
                name, name,
                families == BGP_AFI_IPV4 ? ", or enable extended next hops (RFC 8950) on the router" : "");
}

bool bgp_failure_follows_from(enum bgp_failure_kind later, enum bgp_failure_kind earlier, uint64_t age_ms)
{
        if (age_ms > ERROR_WAIT_MS)
                return false;
        switch (earlier) {
        case BGP_FAILURE_WRONG_AS:
        case BGP_FAILURE_NO_COMMON_FAMILY:
        case BGP_FAILURE_PROTOCOL: return later == BGP_FAILURE_CLOSED_AT_ONCE || later == BGP_FAILURE_REFUSED;
        case BGP_FAILURE_NOTIFICATION:
        case BGP_FAILURE_BFD_DOWN: return later == BGP_FAILURE_CLOSED_AT_ONCE;
        case BGP_FAILURE_UNREACHABLE:
                return age_ms <= ICMP_GAP_MS &&
                        (later == BGP_FAILURE_TIMEOUT || later == BGP_FAILURE_PASSWORD_TIMEOUT);
        default: return false;
        }
}
