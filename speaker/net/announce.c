/* SPDX-License-Identifier: Apache-2.0 */
/* Pure. Two kinds of walk: of an address over the ports of its family, and of a port over the addresses of its family. A job
 * keeps a cursor, so a walk can stop wherever the pace says and go on later, also when addresses and ports came or went in
 * between. Each address and each port has two jobs side by side: the first for the pairs at home, so that these wait for no other
 * ones, and the second for the rest, and for refreshes of all. A burst is walked in parts: at home a first word and the other form,
 * then each further round. Jobs wait in a heap until they are due, and then in one of some queues, by what matters more. */
#include "speaker/net/announce.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SCAN_MAX 1024 /* pairs looked at in one announce_pop() */
#define STEP_MS  10 /* frames are waited for by so much, not one by one */
#define ITEM     2000 /* thousandths of frames in the largest item */
#define AGAIN_MS 10 /* until what could not be sent is tried again; doubles ... */
#define AGAINS   4u /* ... so many times */
#define TRIES    6 /* then an address goes on to its other ports */
#define PARTS    (ANNOUNCE_ROUNDS + 1)

enum turn { /* first come first */
        ADDRESSES,
        PORTS,
        SECONDS,
        HOME_REPEATS,
        REST_OF_ADDRESSES,
        REST_OF_PORTS,
        REPEATS,
        REFRESHES,
        N_TURNS
};

enum where { IDLE, QUEUED, HEAPED };

struct job { /* two for each address: kept small */
        union {
                struct { /* QUEUED */
                        struct job *prev, *next;
                };
                struct { /* HEAPED */
                        uint64_t due_ms;
                        size_t heap_at;
                };
        };
        uint64_t seq; /* start order of bursts */
        unsigned ifindex; /* a port's own; of an address: the last port looked at */
        int frames; /* of this part */
        struct ip ip; /* an address' own; of a port: its family, and the last address looked at */
        bool is_port;
        bool away; /* the second of the two */
        bool midway; /* a part is under way: what was looked at last counts */
        bool stuck; /* that pair is to be tried again */
        uint8_t tries; /* ... not for the first time */
        uint8_t part; /* parts behind us; PARTS: the burst is over */
        uint8_t where; /* enum where */
};

struct pace { /* a bucket */
        uint32_t rate_s;
        uint32_t full_ms; /* what may be sent at once: so much time's worth */
        int64_t millis; /* thousandths of frames that may be sent */
};

struct jobs {
        struct job **v; /* sorted; each owned, and two */
        size_t n, cap;
};

struct announce {
        struct announce_conf conf;
        struct jobs vips; /* by ip */
        struct jobs ports; /* by family and ifindex */
        struct {
                struct job *head, *tail;
        } ready[N_TURNS];
        struct job **heap; /* by due time; room for every job */
        size_t n_heap, heap_cap;
        uint64_t seq;
        struct pace all, firsts, others; /* a frame takes of the first, and of one of the two */
        uint64_t filled_ms; /* when they were last right */
        struct job *last; /* of the last item */
};

int announce_new(struct announce **ret, const struct announce_conf *conf)
{
        struct announce *a;

        if (conf->refresh_ms < 1000 || conf->rate_s < 10 || !conf->rng || !conf->wants || !conf->home)
                return -EINVAL;
        a = calloc(1, sizeof(*a));
        if (!a)
                return -ENOMEM;
        a->conf = *conf;
        a->all = (struct pace){ conf->rate_s, ANNOUNCE_SAVED_S * 1000, 0 };
        a->firsts = (struct pace){ conf->rate_s * ANNOUNCE_HASTE, 25, 0 };
        a->others = (struct pace){ conf->rate_s, 200, 0 };
        *ret = a;
        return 0;
}

static void jobs_fini(struct jobs *l)
{
        for (size_t i = 0; i < l->n; i++)
                free(l->v[i]);
        free(l->v);
}

struct announce *announce_free(struct announce *a)
{
        if (!a)
                return NULL;
        jobs_fini(&a->vips);
        jobs_fini(&a->ports);
        free(a->heap);
        free(a);
        return NULL;
}

static bool heap_before(const struct job *x, const struct job *y)
{
        return x->due_ms != y->due_ms ? x->due_ms < y->due_ms : x->seq < y->seq;
}

static void heap_put(struct announce *a, size_t at, struct job *j)
{
        a->heap[at] = j;
        j->heap_at = at;
}

static void heap_fix(struct announce *a, size_t at, struct job *j)
{
        for (size_t up; at > 0 && heap_before(j, a->heap[up = (at - 1) / 2]); at = up)
                heap_put(a, at, a->heap[up]);
        for (size_t down; (down = at * 2 + 1) < a->n_heap; at = down) {
                if (down + 1 < a->n_heap && heap_before(a->heap[down + 1], a->heap[down]))
                        down++;
                if (!heap_before(a->heap[down], j))
                        break;
                heap_put(a, at, a->heap[down]);
        }
        heap_put(a, at, j);
}

static enum turn turn_of(const struct job *j)
{
        if (j->away && j->part > 1)
                return j->part < PARTS ? REPEATS : REFRESHES;
        if (j->away)
                return j->is_port ? REST_OF_PORTS : REST_OF_ADDRESSES;
        if (j->part == 0)
                return j->is_port ? PORTS : ADDRESSES;
        return j->part == 1 ? SECONDS : HOME_REPEATS;
}

static void park(struct announce *a, struct job *j)
{
        enum turn t = turn_of(j);

        if (j->where == QUEUED) {
                *(j->prev ? &j->prev->next : &a->ready[t].head) = j->next;
                *(j->next ? &j->next->prev : &a->ready[t].tail) = j->prev;
        } else if (j->where == HEAPED) {
                struct job *last = a->heap[--a->n_heap];

                if (last != j)
                        heap_fix(a, j->heap_at, last);
        }
        j->where = IDLE;
}

static void enqueue(struct announce *a, struct job *j)
{
        enum turn t = turn_of(j);

        j->next = NULL;
        j->prev = a->ready[t].tail;
        *(j->prev ? &j->prev->next : &a->ready[t].head) = j;
        a->ready[t].tail = j;
        j->where = QUEUED;
}

static void schedule(struct announce *a, struct job *j, uint64_t due_ms)
{
        j->due_ms = due_ms;
        j->where = HEAPED;
        a->n_heap++;
        heap_fix(a, a->n_heap - 1, j);
}

static void burst(struct announce *a, struct job both[static 2])
{
        a->seq++;
        for (struct job *j = both; j < both + 2; j++) {
                park(a, j);
                j->seq = a->seq;
                j->part = j->away;
                j->midway = j->stuck = false;
                enqueue(a, j);
        }
}

static struct job *jobs_new(const struct ip *ip, unsigned ifindex) /* 0: of an address */
{
        struct job *both = calloc(2, sizeof(*both));

        for (unsigned i = 0; both && i < 2; i++)
                both[i] = (struct job){
                        .ip = *ip, .ifindex = ifindex, .is_port = ifindex != 0, .away = i == 1
                };
        return both;
}

/* Room for @n of them. */
static int array_room(struct job ***v, size_t *cap, size_t n)
{
        size_t next = MAX(*cap, (size_t)16);
        struct job **more;

        if (n <= *cap)
                return 0;
        while (next < n)
                next *= 2;
        more = realloc(*v, next * sizeof(struct job *));
        if (!more)
                return -ENOMEM;
        *v = more;
        *cap = next;
        return 0;
}

static int heap_room(struct announce *a, size_t jobs)
{
        return array_room(&a->heap, &a->heap_cap, 2 * jobs);
}

static void jobs_insert(struct jobs *l, size_t at, struct job *j)
{
        memmove(l->v + at + 1, l->v + at, (l->n - at) * sizeof(struct job *));
        l->v[at] = j;
        l->n++;
}

static void jobs_remove(struct announce *a, struct jobs *l, size_t at)
{
        park(a, l->v[at]);
        park(a, l->v[at] + 1);
        free(l->v[at]);
        l->n--;
        memmove(l->v + at, l->v + at + 1, (l->n - at) * sizeof(struct job *));
}

static int port_cmp(const struct job *j, unsigned family, unsigned ifindex)
{
        if (j->ip.family != family)
                return j->ip.family < family ? -1 : 1;
        return j->ifindex < ifindex ? -1 : j->ifindex > ifindex;
}

/* The first port of @family with an ifindex of at least @ifindex, or where it would be. */
static size_t port_position(const struct announce *a, unsigned family, unsigned ifindex)
{
        size_t lo = 0, hi = a->ports.n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (port_cmp(a->ports.v[mid], family, ifindex) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

/* The first address that is @ip or behind it. */
static size_t vip_position(const struct announce *a, const struct ip *ip)
{
        size_t lo = 0, hi = a->vips.n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&a->vips.v[mid]->ip, ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

static struct job *find_vip(const struct announce *a, const struct ip *ip)
{
        size_t at = vip_position(a, ip);

        return at < a->vips.n && ip_equal(&a->vips.v[at]->ip, ip) ? a->vips.v[at] : NULL;
}

int announce_add(struct announce *a, const struct ip *ip)
{
        size_t at = vip_position(a, ip);
        struct jobs *l = &a->vips;
        struct job *j;

        if (at < l->n && ip_equal(&l->v[at]->ip, ip))
                return 0;
        if (array_room(&l->v, &l->cap, l->n + 1) < 0 || heap_room(a, l->n + a->ports.n + 1) < 0)
                return -ENOMEM;
        j = jobs_new(ip, 0);
        if (!j)
                return -ENOMEM;
        jobs_insert(l, at, j);
        burst(a, j);
        return 0;
}

void announce_remove(struct announce *a, const struct ip *ip)
{
        size_t at = vip_position(a, ip);

        if (at < a->vips.n && ip_equal(&a->vips.v[at]->ip, ip))
                jobs_remove(a, &a->vips, at);
}

void announce_restart(struct announce *a, const struct ip *ip)
{
        struct job *j = find_vip(a, ip);

        if (j)
                burst(a, j);
}

int announce_port(struct announce *a, enum ip_family family, unsigned ifindex)
{
        size_t at = port_position(a, family, ifindex);
        struct jobs *l = &a->ports;
        struct job *j;

        if (at < l->n && port_cmp(l->v[at], family, ifindex) == 0) {
                burst(a, l->v[at]);
                return 0;
        }
        if (array_room(&l->v, &l->cap, l->n + 1) < 0 || heap_room(a, a->vips.n + l->n + 1) < 0)
                return -ENOMEM;
        j = jobs_new(&(struct ip){ .family = (uint8_t)family }, ifindex);
        if (!j)
                return -ENOMEM;
        jobs_insert(l, at, j);
        burst(a, j);
        return 0;
}

void announce_port_gone(struct announce *a, enum ip_family family, unsigned ifindex)
{
        size_t at = port_position(a, family, ifindex);
        struct jobs *l = &a->ports;

        if (at < l->n && port_cmp(l->v[at], family, ifindex) == 0)
                jobs_remove(a, l, at);
}

static void fill(struct pace *p, uint64_t passed_ms)
{
        p->millis = MIN((int64_t)p->rate_s * p->full_ms, p->millis + (int64_t)passed_ms * p->rate_s);
}

static struct pace *pace_of(struct announce *a, const struct job *j)
{
        return j->part <= 1 ? &a->firsts : &a->others;
}

/* The pair belongs to the burst that started later. */
static bool port_leads(const struct job *port, const struct job *vip)
{
        return port->part < PARTS && port->seq > vip->seq;
}

/* What is to be said of a pair in this part; 0: nothing. */
static unsigned forms(
        const struct announce *a, const struct job *j, const struct ip *ip, unsigned ifindex, bool at_home)
{
        unsigned all = ip->family == IP_V4 ? ANNOUNCE_ASK | ANNOUNCE_TELL : ANNOUNCE_ASK;

        if ((j->part < PARTS && j->away == at_home) || !a->conf.wants(a->conf.ctx, ip, ifindex))
                return 0;
        if (j->away || j->part > 1)
                return all;
        return j->part == 0 ? ANNOUNCE_ASK : all & ~(unsigned)ANNOUNCE_ASK;
}

static bool next_port(const struct announce *a, struct job *vip, unsigned *budget, struct announce_item *ret)
{
        unsigned home = a->conf.home(a->conf.ctx, &vip->ip), from = vip->ifindex + !vip->stuck;

        for (size_t i = port_position(a, vip->ip.family, vip->away ? from : MAX(from, home));
                i < a->ports.n && a->ports.v[i]->ip.family == vip->ip.family && *budget > 0; i++) {
                const struct job *port = a->ports.v[i];
                bool at_home = port->ifindex == home;

                --*budget;
                if (!vip->away && !at_home)
                        return false;
                vip->ifindex = ret->ifindex = port->ifindex;
                ret->forms = port_leads(port + !at_home, vip)
                        ? 0
                        : forms(a, vip, &vip->ip, port->ifindex, at_home);
                if (ret->forms)
                        return true;
        }
        return false;
}

static bool next_vip(const struct announce *a, struct job *port, unsigned *budget, struct announce_item *ret)
{
        size_t i = vip_position(a, &port->ip);

        /* Only the all-zero address, at which a walk begins, is never announced. */
        if (!port->stuck && i < a->vips.n && ip_equal(&a->vips.v[i]->ip, &port->ip))
                i++;
        for (; i < a->vips.n && a->vips.v[i]->ip.family == port->ip.family && *budget > 0; i++) {
                const struct job *vip = a->vips.v[i];

                --*budget;
                port->ip = ret->ip = vip->ip;
                ret->forms = port_leads(port, vip)
                        ? forms(a, port, &vip->ip, port->ifindex,
                                  a->conf.home(a->conf.ctx, &vip->ip) == port->ifindex)
                        : 0;
                if (ret->forms)
                        return true;
        }
        return false;
}

/* The next pair of @j's part; false: the part is over, or @budget is. */
static bool next_pair(const struct announce *a, struct job *j, unsigned *budget, struct announce_item *ret)
{
        bool found;

        *ret = (struct announce_item){ .ip = j->ip, .ifindex = j->ifindex, .first = j->part <= 1 };
        if (!j->midway) {
                j->midway = true;
                j->frames = 0;
                if (j->is_port)
                        j->ip = (struct ip){ .family = j->ip.family };
                else
                        j->ifindex = 0;
        }
        if (!j->stuck)
                j->tries = 0;
        found = j->is_port ? next_vip(a, j, budget, ret) : next_port(a, j, budget, ret);
        j->stuck = false;
        return found;
}

/* So that refreshes of all take a fifth of the rate at most, if the others have as many ports. */
static uint64_t refresh_ms(const struct announce *a, const struct job *j)
{
        return MAX(a->conf.refresh_ms, (uint64_t)j->frames * a->vips.n * 5000 / a->conf.rate_s);
}

static void part_over(struct announce *a, struct job *j, uint64_t now_ms)
{
        park(a, j);
        j->midway = false;
        if (j->part < PARTS && ++j->part == PARTS && j->away)
                j->frames += (j - 1)->frames; /* refreshes are of all */
        if (j->part == 1 && j->frames == 0) /* no first word, no second one */
                j->part++;
        if (j->part == 1)
                enqueue(a, j);
        else if (j->part < PARTS)
                schedule(a, j, now_ms + ANNOUNCE_GAP_MS);
        else if (j->away && !j->is_port && a->conf.refresh_ms != UINT32_MAX)
                schedule(a, j, now_ms + rng_jitter(a->conf.rng, refresh_ms(a, j), 10));
}

/* What @j may use of what was saved: half is for frames at home, whatever the others cost. */
static int64_t saved(const struct announce *a, const struct job *j)
{
        return a->all.millis - (j->away ? (int64_t)a->all.rate_s * a->all.full_ms / 2 : 0);
}

/* The first one that may send now. */
static struct job *first_ready(struct announce *a)
{
        for (unsigned t = 0; t < N_TURNS; t++) {
                struct job *j = a->ready[t].head;

                if (j && MIN(saved(a, j), pace_of(a, j)->millis) >= ITEM)
                        return j;
        }
        return NULL;
}

/* @frames of @j more than before; negative: fewer. */
static void spend(struct announce *a, struct job *j, int frames)
{
        j->frames += frames;
        a->all.millis -= frames * 1000;
        pace_of(a, j)->millis -= frames * 1000;
}

static int n_frames(const struct announce_item *i)
{
        return i->forms == (ANNOUNCE_ASK | ANNOUNCE_TELL) ? 2 : 1;
}

bool announce_pop(struct announce *a, uint64_t now_ms, struct announce_item *ret)
{
        unsigned budget = SCAN_MAX;
        struct job *j;

        fill(&a->all, now_ms - a->filled_ms);
        fill(&a->firsts, now_ms - a->filled_ms);
        fill(&a->others, now_ms - a->filled_ms);
        a->filled_ms = now_ms;
        for (; a->n_heap > 0 && a->heap[0]->due_ms <= now_ms && budget > 0; budget--) {
                j = a->heap[0];
                park(a, j);
                enqueue(a, j);
        }
        while (budget > 0 && (j = first_ready(a)) != NULL) {
                if (next_pair(a, j, &budget, ret)) {
                        spend(a, j, n_frames(ret));
                        a->last = j;
                        return true;
                }
                if (budget > 0) {
                        part_over(a, j, now_ms);
                        budget--;
                }
        }
        return false;
}

void announce_again(struct announce *a, const struct announce_item *item, uint64_t now_ms)
{
        struct job *j = a->last;

        spend(a, j, -n_frames(item));
        if (!j->is_port && j->tries == TRIES)
                return;
        park(a, j);
        j->stuck = true;
        schedule(a, j, now_ms + (AGAIN_MS << MIN(j->tries, AGAINS)));
        if (j->tries < TRIES)
                j->tries++;
}

/* Until there is enough for a few frames. */
static uint64_t wait_ms(uint32_t rate_s, int64_t millis)
{
        int64_t lack = MAX((int64_t)rate_s * STEP_MS, (int64_t)ITEM) - millis;

        return lack > 0 ? (uint64_t)(lack + rate_s - 1) / rate_s : 0;
}

uint64_t announce_deadline(struct announce *a)
{
        uint64_t due = a->n_heap > 0 ? a->heap[0]->due_ms : UINT64_MAX;

        for (unsigned t = 0; t < N_TURNS; t++) {
                const struct job *j = a->ready[t].head;
                const struct pace *p = j ? pace_of(a, j) : NULL;

                if (j)
                        due = MIN(due,
                                a->filled_ms +
                                        MAX(wait_ms(a->all.rate_s, saved(a, j)),
                                                wait_ms(p->rate_s, p->millis)));
        }
        return due;
}
