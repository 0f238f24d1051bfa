/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the announcement scheduler. Pure: no socket, clock or logging.
 *
 * A VIP's job iterates over the interfaces of its family, and an interface's job iterates over the VIPs of
 * its family. Each job keeps a cursor, so it can pause at the rate limit and resume later, even if VIPs and
 * interfaces were added or removed meanwhile.
 *
 * Every VIP and every interface has two adjacent jobs. The primary job covers the pairs on a VIP's primary
 * interface, so that these never wait for other pairs. The secondary job covers the remaining pairs, and the
 * refreshes of all pairs.
 *
 * A burst runs in phases. Phase 0 sends the first form and phase 1 the second form on primary interfaces; the
 * secondary job starts at phase 1 and sends both forms. Each later phase is one repeat. A job waits in a heap
 * until it is due, and then in the ready queue of its priority. */
#include "speaker/net/announce.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SCAN_MAX 1024 /* maximum pairs examined in one announce_pop() call */
/* When rate-limited, wait for this many milliseconds' worth of tokens instead of waking for every frame. */
#define STEP_MS  10
#define ITEM     2000 /* cost of the largest item (two frames), in thousandths of a frame */
#define AGAIN_MS 10 /* initial delay before a failed send is retried */
#define AGAINS   4u /* how many times the retry delay doubles */
#define TRIES    6 /* After this many retries, a VIP moves on to its other interfaces. */
#define PARTS    (ANNOUNCE_ROUNDS + 1)

enum turn { /* The ready queues, highest priority first. */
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

struct job { /* Every VIP has two jobs, so this struct is kept small. */
        union {
                struct { /* valid in state JOB_READY */
                        struct job *prev, *next;
                };
                struct { /* valid in state JOB_WAITING */
                        uint64_t due_ms;
                        size_t heap_at;
                };
        };
        uint64_t seq; /* orders bursts by their start */
        /* Interface job: its own ifindex. VIP job: the cursor, which is the last interface visited. */
        unsigned ifindex;
        int frames; /* frames sent in the current phase */
        /* VIP job: its own address. Interface job: its family, and the cursor, which is the last VIP
         * visited. */
        struct ip ip;
        bool is_port;
        bool away; /* this is the secondary job of the two */
        bool midway; /* a phase is in progress, so the cursor is valid */
        bool stuck; /* the pair at the cursor must be sent again */
        uint8_t tries; /* retries of that pair so far */
        uint8_t part; /* completed phases; N_PHASES: the burst is over */
        uint8_t where; /* enum announce_job_state */
};

struct pace { /* A token bucket. */
        uint32_t rate_s;
        uint32_t full_ms; /* bucket size, as milliseconds' worth of rate_s */
        int64_t millis; /* available tokens, in thousandths of a frame */
};

struct jobs {
        struct job **v; /* Sorted. Each element is an owned array of two jobs. */
        size_t n, cap;
};

struct announce {
        struct announce_conf conf;
        struct jobs vips; /* sorted by address */
        struct jobs ports; /* sorted by family and ifindex */
        struct {
                struct job *head, *tail;
        } ready[N_TURNS];
        struct job **heap; /* min-heap by due time, with capacity for every job */
        size_t n_heap, heap_cap;
        uint64_t seq;
        /* Each frame takes tokens from total, and from either first_rounds or repeats. */
        struct pace all, firsts, others;
        uint64_t filled_ms; /* when the buckets were last refilled */
        struct job *last; /* the job that produced the last item */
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

static struct job *jobs_new(const struct ip *ip, unsigned ifindex) /* @ifindex is 0 for the jobs of a VIP. */
{
        struct job *both = calloc(2, sizeof(*both));

        for (unsigned i = 0; both && i < 2; i++)
                both[i] = (struct job){
                        .ip = *ip, .ifindex = ifindex, .is_port = ifindex != 0, .away = i == 1
                };
        return both;
}

/* Grows the array *@v to hold at least @n pointers. */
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

/* Returns the position of the first interface of @family whose ifindex is at least @ifindex, or the insertion
 * point. */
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

/* Returns the position of the first VIP that is not less than @ip. */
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

/* Returns whether the interface's burst covers the pair. A pair belongs to the burst that started later. */
static bool port_leads(const struct job *port, const struct job *vip)
{
        return port->part < PARTS && port->seq > vip->seq;
}

/* Returns the forms that @j must send for a pair in its current phase, or 0 for none. */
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

        /* Skip the VIP at the cursor, which was already visited. The initial cursor is the all-zero address,
         * which is therefore the only address that is never announced. */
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

/* Finds the next pair in @j's current phase. Returns false if the phase is complete or @budget is used up. */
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

/* Returns the refresh interval. It is stretched so that all refreshes use at most a fifth of the rate,
 * assuming that every VIP has as many interfaces as this one. */
static uint64_t refresh_ms(const struct announce *a, const struct job *j)
{
        return MAX(a->conf.refresh_ms, (uint64_t)j->frames * a->vips.n * 5000 / a->conf.rate_s);
}

static void part_over(struct announce *a, struct job *j, uint64_t now_ms)
{
        park(a, j);
        j->midway = false;
        if (j->part < PARTS && ++j->part == PARTS && j->away)
                /* Refreshes cover all pairs, so add the frames of the primary job. */
                j->frames += (j - 1)->frames;
        /* If the first form was not sent anywhere, skip the second form. */
        if (j->part == 1 && j->frames == 0)
                j->part++;
        if (j->part == 1)
                enqueue(a, j);
        else if (j->part < PARTS)
                schedule(a, j, now_ms + ANNOUNCE_GAP_MS);
        else if (j->away && !j->is_port && a->conf.refresh_ms != UINT32_MAX)
                schedule(a, j, now_ms + rng_jitter(a->conf.rng, refresh_ms(a, j), 10));
}

/* Returns the tokens of the total bucket that @j may use. Half of the bucket is reserved for primary jobs. */
static int64_t saved(const struct announce *a, const struct job *j)
{
        return a->all.millis - (j->away ? (int64_t)a->all.rate_s * a->all.full_ms / 2 : 0);
}

/* Returns the highest-priority ready job that has enough tokens to send now, or NULL. */
static struct job *first_ready(struct announce *a)
{
        for (unsigned t = 0; t < N_TURNS; t++) {
                struct job *j = a->ready[t].head;

                if (j && MIN(saved(a, j), pace_of(a, j)->millis) >= ITEM)
                        return j;
        }
        return NULL;
}

/* Charges @frames to @j and its buckets. A negative number is a refund. */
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

/* Returns the time until a bucket holds enough tokens for a few frames. */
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
