/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_report.h. Each type of dataplane event replaces one whole section of the report. Each
 * section has its own arena, so that it can be freed independently of the others. */
#include "speaker/status/node_report.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/api/nodereport.h"
#include "common/base/rng.h"
#include "common/runtime/log.h"
#include "speaker/net/netlink.h"
#include "speaker/status/strictarp.h"

#define PAUSE_MS 2000
#define LOOK_MS  30000 /* arp_ignore is polled, because the kernel sends no notification when it changes. */
#define TURN_MS  100 /* Each memberlist member adds this much to the range of the random delay. */
#define NETS_MAX 16

enum part { LINKS, RING, SELF, KERNEL, N_PARTS };

struct selfreport {
        struct selfreport_conf conf;
        struct nodereport report;
        struct arena *arenas[N_PARTS];
        /* Unix time at which the monotonic clock was 0. It is computed once, so that an unchanged timestamp
         * always encodes to the same text. */
        int64_t epoch_s;
        char *text; /* The report last passed to write(); NULL if none. */
        struct nodereport_address *tested; /* The addresses that failed the self-test. */
        size_t n_tested;
        /* The addresses that the kernel wrongly replies for. Together with selftest_failures, they form the
         * report's "wrong" list. */
        struct strictarp kernel;
        struct series *answers;
        uv_timer_t timer, looks;
        struct rng rng;
        bool closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static int64_t wall(const struct selfreport *s, uint64_t ms)
{
        return ms == 0 ? 0 : s->epoch_s + (int64_t)(ms / 1000);
}

static size_t put_wrong(const struct selfreport *s, struct nodereport_address *v)
{
        size_t n = s->n_tested;

        if (n > 0)
                memcpy(v, s->tested, n * sizeof(*v));
        for (size_t i = 0; i < s->kernel.n; i++)
                v[n++] = (struct nodereport_address){ .ip = s->kernel.v[i].ip,
                        .reason = NODEREPORT_KERNEL,
                        .iface = s->kernel.v[i].link,
                        .node = "" };
        return n;
}

static void on_timer(uv_timer_t *t)
{
        struct selfreport *s = container_of(t, struct selfreport, timer);
        struct nodereport_address wrong[SELFTEST_FAILURES_MAX + STRICTARP_MAX];
        CLEANUP(buf_fini) struct buf b = BUF_INIT;
        struct nodereport r = s->report;

        if (s->closing)
                return;
        r.anomalies = wrong;
        r.n_anomalies = put_wrong(s, wrong);
        nodereport_encode(&b, &r);
        if (!buf_ok(&b)) {
                /* Fails only for a closing handle. */
                (void)uv_timer_start(&s->timer, on_timer, s->conf.pause_ms, 0);
                return;
        }
        if (s->text && strcmp(s->text, buf_str(&b)) == 0)
                return;
        free(s->text);
        s->text = buf_take(&b);
        s->conf.write(s->conf.ctx, s->text);
}

static void changed(struct selfreport *s, enum part part, struct arena *a)
{
        bool everywhere = part == RING || part == KERNEL; /* All nodes see these changes at the same time. */
        uint64_t turn = everywhere ? rng_below(&s->rng, s->report.n_members * TURN_MS) : 0;

        (void)arena_free(s->arenas[part]);
        s->arenas[part] = a;
        if (uv_is_active((uv_handle_t *)&s->timer) &&
                (everywhere || uv_timer_get_due_in(&s->timer) <= s->conf.pause_ms))
                return;
        /* Starting the timer fails only for a closing handle. */
        (void)uv_timer_start(&s->timer, on_timer, s->conf.pause_ms + turn, 0);
}

static void put_link(struct nodereport_link *to, struct arena *a, const struct link_state_iface *l)
{
        to->name = arena_dup(a, l->name);
        memcpy(to->mac, l->mac, sizeof(to->mac));
        to->up = l->up;
        to->n_subnets = MIN(l->n_subnets, (size_t)NETS_MAX);
        to->subnets = arena_calloc(a, to->n_subnets, sizeof(*to->subnets));
        if (to->subnets)
                memcpy(to->subnets, l->subnets, to->n_subnets * sizeof(*to->subnets));
}

/* True if addresses are announced on the interface, or would be if the interface were usable. */
static bool is_used(const struct link_state_iface *l)
{
        return l->arp != LINK_STATE_UNKNOWN || l->ndp != LINK_STATE_UNKNOWN;
}

/* Copies the interfaces into the report. Used interfaces come first, so that they are kept if not all
 * interfaces fit. */
static void take_links(struct selfreport *s, const struct link_state_iface *links, size_t n)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct nodereport_link *v =
                a ? arena_calloc(a, MIN(n, (size_t)NODEREPORT_LINKS_MAX) + 1, sizeof(*v)) : NULL;
        size_t n_put = 0;

        for (int used = 1; v && used >= 0; used--)
                for (size_t i = 0; i < n && n_put < NODEREPORT_LINKS_MAX; i++)
                        if (is_used(&links[i]) == used)
                                put_link(&v[n_put++], a, &links[i]);
        if (!a || !arena_ok(a))
                return;
        s->report.links = v;
        s->report.n_links = n_put;
        changed(s, LINKS, TAKE(a));
}

static enum nodereport_member_state life_of(const struct dataplane_member *m)
{
        if (m->alive)
                return m->suspect ? NODEREPORT_SUSPECT : NODEREPORT_ALIVE;
        return m->left ? NODEREPORT_LEFT : NODEREPORT_DEAD;
}

static void take_members(struct selfreport *s, const struct dataplane_member *members, size_t n)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct nodereport_member *v = a ? arena_calloc(a, n + 1, sizeof(*v)) : NULL;

        for (size_t i = 0; v && i < n; i++) {
                v[i].name = arena_dup(a, members[i].name);
                v[i].state = life_of(&members[i]);
                v[i].ip = members[i].ip;
                v[i].is_native = members[i].native;
        }
        if (!a || !arena_ok(a))
                return;
        s->report.members = v;
        s->report.n_members = n;
        changed(s, RING, TAKE(a));
}

static struct nodereport_address wrong_of(
        const struct selfreport *s, struct arena *a, const struct selftest_failure *w)
{
        struct nodereport_address to = { .ip = w->ip,
                .reason = w->result == SELFTEST_NO_REPLY   ? NODEREPORT_NO_REPLY
                        : w->result == SELFTEST_WRONG_HOST ? NODEREPORT_WRONG_REPLY
                                                    : NODEREPORT_EXTRA_REPLY,
                .iface = arena_dup(a, w->link),
                .node = arena_dup(a, w->node),
                .since_s = wall(s, w->since_ms) };

        memcpy(to.mac, w->mac, sizeof(to.mac));
        return to;
}

static void take_self(struct selfreport *s, const struct dataplane_node_status *self)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct nodereport_address *v = a ? arena_calloc(a, self->n_blocked + 1, sizeof(*v)) : NULL, *wrong;

        for (size_t i = 0; v && i < self->n_blocked; i++) {
                const struct failover_blocked_vip *h = &self->blocked[i];

                v[i] = (struct nodereport_address){ .ip = h->ip,
                        .reason = h->foreign ? NODEREPORT_CONFLICT : NODEREPORT_BLOCKED_BY_PEER,
                        .iface = "",
                        .node = arena_dup(a, h->node),
                        .since_s = wall(s, h->since_ms) };
                memcpy(v[i].mac, h->mac, sizeof(v[i].mac));
        }
        wrong = a ? arena_calloc(a, self->n_failures + 1, sizeof(*wrong)) : NULL;
        for (size_t i = 0; wrong && i < self->n_failures; i++)
                wrong[i] = wrong_of(s, a, &self->failures[i]);
        if (!a || !arena_ok(a))
                return;
        s->report.blocked = v;
        s->report.n_blocked = self->n_blocked;
        s->tested = wrong;
        s->n_tested = self->n_failures;
        s->report.joined = s->conf.ring && self->joined;
        s->report.leaving = self->leaving;
        s->report.failback_until_s = wall(s, self->failback_until_ms);
        changed(s, SELF, TAKE(a));
}

void selfreport_on_wire(struct selfreport *s, const struct dataplane_event *ev)
{
        if (s->closing)
                return;
        switch (ev->type) {
        case DATAPLANE_LINKS: take_links(s, ev->links, ev->n_links); break;
        case DATAPLANE_MEMBERS: take_members(s, ev->members, ev->n_members); break;
        case DATAPLANE_NODE_STATUS: take_self(s, ev->node_status); break;
        case DATAPLANE_PROBE_RESULTS:
        case DATAPLANE_FAILOVER:
        case DATAPLANE_LEFT:
        case DATAPLANE_WARNING: break;
        }
}

/* ---- ARP replies from the kernel ---- */

/* Reads net.ipv4.conf.NAME.arp_ignore. If the value cannot be read, returns 8 ("never reply") to avoid a
 * false warning. */
static unsigned arp_ignore(const char *name)
{
        char path[64], text[8] = "8";
        int fd;

        (void)snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/arp_ignore", name);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return 8;
        if (read(fd, text, sizeof(text) - 1) < 0)
                text[0] = '8';
        (void)close(fd); /* The file was only read, so errors do not matter. */
        return (unsigned)strtoul(text, NULL, 10);
}

/* True if the kernel would reply to an ARP request for @ip on one of the report's interfaces. @not_strict has
 * one flag per interface. If any interface is on the subnet of @ip, only such interfaces count, because hosts
 * on other subnets send no ARP requests for @ip. */
static bool is_heard(const struct selfreport *s, const bool *off, const struct ip *ip)
{
        bool near = false, on_near = false, any = false;

        for (size_t i = 0; i < s->report.n_links; i++) {
                const struct nodereport_link *l = &s->report.links[i];

                for (size_t k = 0; l->up && k < l->n_subnets; k++) {
                        if (!ip_prefix_has(&l->subnets[k], ip))
                                continue;
                        near = true;
                        on_near |= off[i];
                }
                any |= off[i];
        }
        return near ? on_near : any;
}

static int look(const struct selfreport *s, struct strictarp *found)
{
        unsigned indexes[STRICTARP_MAX], all = arp_ignore("all");
        bool off[NODEREPORT_LINKS_MAX] = { false }, any = false;
        struct ip ips[STRICTARP_MAX];
        char link[IF_NAMESIZE];
        size_t n;
        int r;

        for (size_t i = 0; i < s->report.n_links; i++) {
                off[i] = s->report.links[i].up && strictarp_is_off(all, arp_ignore(s->report.links[i].name));
                any |= off[i];
        }
        n = any ? s->conf.others(s->conf.ctx, ips, STRICTARP_MAX) : 0;
        r = n > 0 ? netlink_find_local(indexes, ips, n) : 0;
        for (size_t i = 0; i < n && r == 0; i++)
                if (indexes[i] != 0 && is_heard(s, off, &ips[i]) && if_indextoname(indexes[i], link))
                        strictarp_add(found, link, &ips[i]);
        return r;
}

static void say(const struct strictarp *was, const struct strictarp *is)
{
        char ip[IP_TEXT_MAX];

        if (is->n == 0)
                log_info("the kernel answers ARP for no address of another node any more");
        else if (was->n == 0 || strcmp(was->v[0].link, is->v[0].link) != 0)
                log_warn("the kernel answers ARP for addresses that are not announced from this node",
                        F_STR("event", "strictARP"), F_STR("interface", is->v[0].link),
                        F_STR("ip", ip_format(&is->v[0].ip, ip)), F_UINT("addresses", is->n),
                        F_STR("mend", "strictARP: true for kube-proxy, or net.ipv4.conf.all.arp_ignore=1"));
}

static void on_look(uv_timer_t *t)
{
        struct selfreport *s = container_of(t, struct selfreport, looks);
        struct strictarp now = { .n = 0 };

        if (s->closing || look(s, &now) < 0) /* After a failure, wait for the next check. */
                return;
        series_set(s->answers, (double)now.n);
        if (strictarp_equal(&s->kernel, &now))
                return;
        say(&s->kernel, &now);
        s->kernel = now;
        changed(s, KERNEL, NULL);
}

/* ---- lifecycle ---- */

int selfreport_new(struct selfreport **ret, const struct selfreport_conf *conf)
{
        struct selfreport *s = calloc(1, sizeof(*s));

        if (!s)
                return -ENOMEM;
        s->conf = *conf;
        s->conf.pause_ms = conf->pause_ms ? conf->pause_ms : PAUSE_MS;
        s->report.version = VERSION;
        s->report.has_memberlist = conf->ring;
        s->report.ignore_exclude_lb = conf->all_nodes;
        s->rng.state = uv_hrtime() ^ (uint64_t)getpid();
        s->epoch_s = (int64_t)time(NULL) - (int64_t)(uv_hrtime() / 1000000000);
        (void)uv_timer_init(conf->loop, &s->timer); /* Never fails. */
        (void)uv_timer_init(conf->loop, &s->looks);
        s->n_open = 2;
        if (conf->others)
                (void)uv_timer_start(&s->looks, on_look, LOOK_MS, LOOK_MS);
        if (conf->reg)
                s->answers = metrics_series(
                        metrics_family(conf->reg, METRIC_GAUGE, "metallb_layer2_kernel_answers",
                                "Addresses of Services for which this node's kernel answers ARP, though the speaker does not.",
                                NULL, NULL, 0),
                        NULL);
        *ret = s;
        return 0;
}

static void on_closed(uv_handle_t *h)
{
        struct selfreport *s = h->data;
        void (*closed)(void *ctx) = s->closed;
        void *ctx = s->closed_ctx;

        if (--s->n_open > 0)
                return;
        for (size_t i = 0; i < N_PARTS; i++)
                (void)arena_free(s->arenas[i]);
        free(s->text);
        free(s);
        if (closed)
                closed(ctx);
}

void selfreport_close(struct selfreport *s, void (*closed)(void *ctx), void *ctx)
{
        if (s->closing)
                return;
        s->closing = true;
        s->closed = closed;
        s->closed_ctx = ctx;
        s->timer.data = s->looks.data = s;
        uv_close((uv_handle_t *)&s->timer, on_closed);
        uv_close((uv_handle_t *)&s->looks, on_closed);
}
