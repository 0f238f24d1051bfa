/* SPDX-License-Identifier: Apache-2.0 */
/* Parses rtnetlink link, address and route messages, and maintains the interface table. Pure: no I/O, clock
 * or logging. */
#include "speaker/layer2/net/linktab.h"

#include <errno.h>
#include <linux/if.h>
#include <linux/if_arp.h>
#include <linux/if_link.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "speaker/layer2/net/eth.h"
#include "speaker/net/rtnl_parse.h"

struct linktab {
        struct linktab_link **v; /* owned entries, sorted by ifindex */
        size_t n, cap;
};

bool linktab_link_can_announce(const struct linktab_link *l)
{
        return l->type == ARPHRD_ETHER && eth_mac_is_unicast(l->mac) && (l->flags & IFF_BROADCAST) &&
                !(l->flags & (IFF_LOOPBACK | IFF_NOARP));
}

bool linktab_link_is_up(const struct linktab_link *l)
{
        return l->flags & IFF_UP;
}

bool linktab_link_is_running(const struct linktab_link *l)
{
        return (l->flags & IFF_UP) && (l->flags & IFF_RUNNING);
}

bool linktab_link_has_ip(const struct linktab_link *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n_addrs; i++)
                if (ip_equal(&l->addrs[i].ip, ip))
                        return true;
        return false;
}

bool linktab_link_subnet_contains(const struct linktab_link *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n_addrs; i++)
                if (ip_prefix_has(&l->addrs[i].subnet, ip))
                        return true;
        return false;
}

static struct linktab_link *link_free(struct linktab_link *l)
{
        if (l)
                free(l->addrs);
        free(l);
        return nullptr;
}
DEFINE_CLEANUP(struct linktab_link, link_free);

struct linktab *linktab_new(void)
{
        return xcalloc(1, sizeof(struct linktab));
}

struct linktab *linktab_free(struct linktab *t)
{
        if (!t)
                return nullptr;
        for (size_t i = 0; i < t->n; i++)
                (void)link_free(t->v[i]);
        free(t->v);
        free(t);
        return nullptr;
}

size_t linktab_count(const struct linktab *t)
{
        return t->n;
}

const struct linktab_link *linktab_at(const struct linktab *t, size_t i)
{
        return t->v[i];
}

/* Returns the position of the interface with ifindex @index, or its insertion point. */
static size_t position(const struct linktab *t, unsigned index)
{
        size_t lo = 0, hi = t->n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (t->v[mid]->index < index)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

static struct linktab_link *find(const struct linktab *t, unsigned index)
{
        size_t at = position(t, index);

        return at < t->n && t->v[at]->index == index ? t->v[at] : nullptr;
}

const struct linktab_link *linktab_find(const struct linktab *t, unsigned index)
{
        return find(t, index);
}

const struct linktab_link *linktab_by_mac(const struct linktab *t, const uint8_t mac[static 6])
{
        for (size_t i = 0; i < t->n; i++)
                if (eth_mac_equal(t->v[i]->mac, mac))
                        return t->v[i];
        return nullptr;
}

bool linktab_has_own_subnet(const struct linktab_link *l)
{
        for (size_t i = 0; i < l->n_addrs; i++)
                if (!ip_is_link_local(&l->addrs[i].ip))
                        return true;
        return false;
}

bool linktab_bond_may_use_mac(const struct linktab *t, const struct linktab_link *l)
{
        const struct linktab_link *bond = l->in_bond ? find(t, l->master) : nullptr;

        return bond && !eth_mac_equal(bond->mac, l->mac);
}

static void insert(struct linktab *t, struct linktab_link *l)
{
        size_t at = position(t, l->index);

        assert(at == t->n || t->v[at]->index > l->index); /* The caller has found no link with this index. */
        ARRAY_RESERVE(t->v, t->cap, t->n + 1);
        memmove(t->v + at + 1, t->v + at, (t->n - at) * sizeof(struct linktab_link *));
        t->v[at] = l;
        t->n++;
}

static void remove_at(struct linktab *t, size_t at)
{
        (void)link_free(t->v[at]);
        t->n--;
        memmove(t->v + at, t->v + at + 1, (t->n - at) * sizeof(struct linktab_link *));
}

static bool attr_is(const struct rtnl_attribute *a, const char *text)
{
        size_t len = strlen(text);

        return a->value.len >= len && memcmp(a->value.p, text, len) == 0 &&
                (a->value.len == len || a->value.p[len] == '\0');
}

static bool is_notify_event(const struct rtnl_attribute *event)
{
        unsigned v = rtnl_u32(event->value);

        return v == IFLA_EVENT_NOTIFY_PEERS || v == IFLA_EVENT_BONDING_FAILOVER;
}

struct linktab_kind_info {
        bool is_stacked; /* The interface is stacked on another one: VLAN, macvlan, macvtap or ipvlan. */
        /* The interface is on the same LAN as the underlying one: all of those kinds except VLAN. */
        bool shares_lan;
        bool vrf_slave, bond_slave;
        unsigned vlan;
};

static unsigned vlan_parse(const struct rtnl_attribute *data)
{
        struct rtnl_span s = data->value;
        uint16_t id = 0;
        struct rtnl_attribute a;

        while (rtnl_next_attribute(&a, &s))
                if (a.type == IFLA_VLAN_ID && a.value.len == sizeof(id))
                        memcpy(&id, a.value.p, sizeof(id));
        return id;
}

static void kinds_parse(struct linktab_kind_info *ret, const struct rtnl_attribute *info)
{
        struct rtnl_span s = info->value;
        bool is_vlan = false;
        struct rtnl_attribute a;

        while (rtnl_next_attribute(&a, &s)) {
                if (a.type == IFLA_INFO_KIND) {
                        ret->shares_lan =
                                attr_is(&a, "macvlan") || attr_is(&a, "macvtap") || attr_is(&a, "ipvlan");
                        is_vlan = attr_is(&a, "vlan");
                        ret->is_stacked = ret->shares_lan || is_vlan;
                } else if (a.type == IFLA_INFO_DATA && is_vlan) {
                        /* The kernel sends IFLA_INFO_DATA after IFLA_INFO_KIND. */
                        ret->vlan = vlan_parse(&a);
                } else if (a.type == IFLA_INFO_SLAVE_KIND) {
                        ret->vrf_slave = attr_is(&a, "vrf");
                        ret->bond_slave = attr_is(&a, "bond");
                }
        }
}

/* Parses a link message into @l, which fills everything but the addresses. Returns false if the message must
 * be ignored. */
static bool link_parse(struct linktab_link *l, struct rtnl_span s)
{
        struct linktab_kind_info kinds = {};
        struct ifinfomsg head;
        bool other_netns = false;
        unsigned lower = 0;
        struct rtnl_attribute a;

        if (!rtnl_take(&head, sizeof(head), &s))
                return false;
        /* A bridge reports its members with family AF_BRIDGE. Ignore those messages: removing a member does
         * not delete the interface. */
        if (head.ifi_family != 0 || head.ifi_index <= 0)
                return false;
        l->index = (unsigned)head.ifi_index;
        l->flags = head.ifi_flags;
        l->type = head.ifi_type;
        while (rtnl_next_attribute(&a, &s)) {
                switch (a.type) {
                case IFLA_IFNAME:
                        if (a.value.len > 0 && memchr(a.value.p, 0, MIN(a.value.len, sizeof(l->name))))
                                memcpy(l->name, a.value.p, strnlen((const char *)a.value.p, a.value.len) + 1);
                        break;
                case IFLA_ADDRESS:
                        if (a.value.len == sizeof(l->mac))
                                memcpy(l->mac, a.value.p, sizeof(l->mac));
                        break;
                case IFLA_MTU: l->mtu = rtnl_u32(a.value); break;
                case IFLA_MASTER: l->master = rtnl_u32(a.value); break;
                case IFLA_CARRIER_UP_COUNT: l->carrier_ups = rtnl_u32(a.value); break;
                case IFLA_EVENT: l->notify_seq = is_notify_event(&a); break;
                case IFLA_LINK: lower = rtnl_u32(a.value); break;
                case IFLA_LINK_NETNSID: other_netns = true; break;
                case IFLA_LINKINFO: kinds_parse(&kinds, &a); break;
                /* A wireless event lacks the MAC and the other attributes. */
                case IFLA_WIRELESS: return false;
                default: break;
                }
        }
        /* For a veth, IFLA_LINK is the peer, not an underlying interface. */
        l->lower = kinds.is_stacked && !other_netns ? lower : 0;
        l->l2_parent = kinds.shares_lan ? l->lower : 0;
        l->in_vrf = l->master != 0 && kinds.vrf_slave;
        l->in_bond = l->master != 0 && kinds.bond_slave;
        l->vlan = kinds.vlan;
        return l->name[0] != '\0';
}

static bool links_equal(const struct linktab_link *a, const struct linktab_link *b)
{
        return a->notify_seq == b->notify_seq && strcmp(a->name, b->name) == 0 &&
                eth_mac_equal(a->mac, b->mac) && a->flags == b->flags && a->type == b->type &&
                a->mtu == b->mtu && a->master == b->master && a->in_vrf == b->in_vrf &&
                a->in_bond == b->in_bond && a->lower == b->lower && a->l2_parent == b->l2_parent &&
                a->vlan == b->vlan;
}

static void clear_addrs(struct linktab_link *l)
{
        free(l->addrs);
        l->addrs = nullptr;
        l->n_addrs = 0;
}

/* After a notify event (see linktab_link.notify_seq) on a bridge member, such as a bond failover, switches
 * may still forward the bridge's MAC to the old port. The kernel reports the event for the member and the
 * interfaces stacked on it, but not for the bridge or the interfaces stacked on the bridge. This marks the
 * bridge for linktab_propagate_notify(). */
static void mark_master_pending(struct linktab *t, const struct linktab_link *member)
{
        struct linktab_link *master = member->notify_seq ? find(t, member->master) : nullptr;

        if (master)
                master->notify_pending = true;
}

void linktab_propagate_notify(struct linktab *t)
{
        bool more;

        do { /* One pass per level of stacking, and the kernel allows eight levels. */
                more = false;
                for (size_t i = 0; i < t->n; i++) {
                        struct linktab_link *l = t->v[i], *lower = l->lower ? find(t, l->lower) : nullptr,
                                            *master;

                        if (!l->notify_pending && lower && lower->notify_pending)
                                more = l->notify_pending = true;
                        master = l->notify_pending ? find(t, l->master) : nullptr;
                        if (master && !master->notify_pending)
                                more = master->notify_pending = true;
                }
        } while (more);
        for (size_t i = 0; i < t->n; i++) {
                t->v[i]->notify_seq += t->v[i]->notify_pending;
                t->v[i]->notify_pending = false;
        }
}

static bool has_unreachable_mac(const struct linktab *t, const struct linktab_link *member)
{
        return !linktab_link_is_running(member) && linktab_bond_may_use_mac(t, member);
}

/* A balance-alb bond gives some clients the MAC of a member. That MAC becomes unreachable if the member fails, or if the
 * primary member fails and the two swap their MACs. The bond reports no failover, and corrects only the last address that
 * each client has asked for. So the IPs must be announced again. */
static void notice_lost_mac(struct linktab *t, const struct linktab_link *old, const struct linktab_link *now)
{
        if (has_unreachable_mac(t, now) && !has_unreachable_mac(t, old))
                find(t, now->master)->notify_pending = true;
}

static void new_link(struct linktab *t, struct rtnl_span s, struct linktab_result *result)
{
        CLEANUP(link_freep) struct linktab_link *updated = xcalloc(1, sizeof(*updated));
        struct linktab_link *old;

        if (!link_parse(updated, s))
                return;
        mark_master_pending(t, updated);
        old = find(t, updated->index);
        if (!old) {
                insert(t, TAKE(updated));
                result->changed = true;
                return;
        }
        notice_lost_mac(t, old, updated);
        updated->notify_seq += old->notify_seq + (updated->carrier_ups != old->carrier_ups);
        if (links_equal(old, updated)) {
                old->stale = false;
                return;
        }
        updated->notify_pending = old->notify_pending;
        updated->addrs = TAKE(old->addrs);
        updated->n_addrs = old->n_addrs;
        if (!linktab_link_can_announce(updated))
                clear_addrs(updated);
        /* The interface could not announce before, so its addresses were not stored and must be dumped. */
        else if (!linktab_link_can_announce(old))
                result->needs_dump = true;
        free(old->addrs);
        *old = *updated;
        updated->addrs = nullptr;
        result->changed = true;
}

static void del_link(struct linktab *t, struct rtnl_span s, struct linktab_result *result)
{
        struct linktab_link deleted = {};
        size_t at;

        if (!link_parse(&deleted, s))
                return;
        at = position(t, deleted.index);
        if (at < t->n && t->v[at]->index == deleted.index) {
                remove_at(t, at);
                result->changed = true;
        }
}

static bool ip_from_attr(struct ip *ret, enum ip_family family, const struct rtnl_attribute *a)
{
        size_t want = family == IP_V4 ? 4 : 16;

        if (a->value.len != want)
                return false;
        *ret = (struct ip){ .family = family };
        memcpy(ret->b, a->value.p, want);
        return true;
}

/* AF_INET and AF_INET6 are written as numbers, because a pure file must not include <sys/socket.h>. */
static enum ip_family family_of(const struct ifaddrmsg *head)
{
        switch (head->ifa_family) {
        case 2: return IP_V4;
        case 10: return IP_V6;
        default: return IP_NONE;
        }
}

static bool addr_parse(struct linktab_addr *ret, unsigned *ret_index, struct rtnl_span s)
{
        struct ip local = { .family = IP_NONE }, address = { .family = IP_NONE };
        struct ifaddrmsg head;
        enum ip_family family;
        struct rtnl_attribute a;

        if (!rtnl_take(&head, sizeof(head), &s))
                return false;
        family = family_of(&head);
        if (family == IP_NONE || head.ifa_prefixlen > (family == IP_V4 ? 32 : 128))
                return false;
        while (rtnl_next_attribute(&a, &s)) {
                if (a.type == IFA_LOCAL && !ip_from_attr(&local, family, &a))
                        return false;
                if (a.type == IFA_ADDRESS && !ip_from_attr(&address, family, &a))
                        return false;
        }
        if (address.family == IP_NONE)
                return false;
        ret->ip = local.family != IP_NONE ? local : address;
        ret->subnet = ip_prefix_of(&address, head.ifa_prefixlen);
        ret->stale = false;
        *ret_index = head.ifa_index;
        return true;
}

static struct linktab_addr *find_addr(struct linktab_link *l, const struct linktab_addr *a)
{
        for (size_t i = 0; i < l->n_addrs; i++)
                if (ip_equal(&l->addrs[i].ip, &a->ip) && l->addrs[i].subnet.len == a->subnet.len &&
                        ip_equal(&l->addrs[i].subnet.ip, &a->subnet.ip))
                        return &l->addrs[i];
        return nullptr;
}

static void new_addr(struct linktab *t, struct rtnl_span s, struct linktab_result *result)
{
        struct linktab_addr a, *old;
        struct linktab_link *l;
        unsigned index;

        if (!addr_parse(&a, &index, s))
                return;
        l = find(t, index);
        if (!l || !linktab_link_can_announce(l))
                return;
        old = find_addr(l, &a);
        if (old) {
                old->stale = false;
                return;
        }
        if (l->n_addrs == LINKTAB_ADDRS_MAX)
                return;
        l->addrs = xreallocarray(l->addrs, l->n_addrs + 1, sizeof(a));
        l->addrs[l->n_addrs++] = a;
        result->changed = true;
}

static void del_addr(struct linktab *t, struct rtnl_span s, struct linktab_result *result)
{
        struct linktab_addr a, *old;
        struct linktab_link *l;
        unsigned index;

        if (!addr_parse(&a, &index, s))
                return;
        l = find(t, index);
        old = l ? find_addr(l, &a) : nullptr;
        if (!old)
                return;
        if (l->n_addrs == LINKTAB_ADDRS_MAX)
                /* There is now room for an address that was ignored because of LINKTAB_ADDRS_MAX. */
                result->needs_dump = true;
        *old = l->addrs[--l->n_addrs];
        result->changed = true;
}

static void apply_message(struct linktab *t, const struct rtnl_message *m, struct linktab_result *result)
{
        const int r = rtnl_result(m);

        result->dump_done |= r > 0;
        if (r < 0 && r != -EPROTO) /* That is an acknowledgement. */
                result->error = r;
        if (m->header.nlmsg_flags & NLM_F_DUMP_INTR)
                result->needs_dump = true;
        switch (m->header.nlmsg_type) {
        case NLMSG_OVERRUN: result->needs_dump = true; break;
        case RTM_NEWLINK: new_link(t, m->body, result); break;
        case RTM_DELLINK: del_link(t, m->body, result); break;
        case RTM_NEWADDR: new_addr(t, m->body, result); break;
        case RTM_DELADDR: del_addr(t, m->body, result); break;
        default: break;
        }
}

void linktab_apply(struct linktab *t, const void *bytes, size_t len, struct linktab_result *result)
{
        struct rtnl_span s = { bytes, len };

        *result = (struct linktab_result){};
        for (struct rtnl_message m; rtnl_next_message(&m, &s);)
                apply_message(t, &m, result);
}

struct linktab_route linktab_parse_route(const void *bytes, size_t len)
{
        const struct linktab_route none = { .type = RTN_UNSPEC };
        struct rtnl_span s = { bytes, len };
        struct rtnl_message m;
        struct rtmsg head;

        if (!rtnl_next_message(&m, &s) || m.header.nlmsg_type != RTM_NEWROUTE)
                return none;
        if (!rtnl_take(&head, sizeof(head), &m.body))
                return none;
        return (struct linktab_route){ head.rtm_type, head.rtm_dst_len,
                rtnl_u32(rtnl_find(m.body, RTA_OIF)) };
}

void linktab_mark(struct linktab *t)
{
        for (size_t i = 0; i < t->n; i++) {
                t->v[i]->stale = true;
                for (size_t k = 0; k < t->v[i]->n_addrs; k++)
                        t->v[i]->addrs[k].stale = true;
        }
}

bool linktab_sweep(struct linktab *t)
{
        bool removed = false;

        for (size_t i = t->n; i-- > 0;) {
                struct linktab_link *l = t->v[i];

                for (size_t k = l->n_addrs; k-- > 0;) {
                        if (!l->addrs[k].stale)
                                continue;
                        l->addrs[k] = l->addrs[--l->n_addrs];
                        removed = true;
                }
                if (l->stale) {
                        remove_at(t, i);
                        removed = true;
                }
        }
        return removed;
}
