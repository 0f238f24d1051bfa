/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the announcement scheduler. Pure: no socket, clock or logging.
 *
 * A pair is one VIP on one interface. A job sends the announcements of one VIP or of one interface. A VIP's
 * job iterates over the interfaces of its family, and an interface's job iterates over the VIPs of its
 * family. Each job keeps a cursor, so it can pause at the rate limit and resume later, even if VIPs and
 * interfaces were added or removed meanwhile.
 *
 * A VIP's primary interface is the one that receives its clients' requests. Every VIP and every interface has
 * an array of two jobs. The primary job covers the pairs on a VIP's primary interface, so that these never
 * wait for other pairs. The secondary job covers the remaining pairs, and the refreshes of all pairs.
 *
 * A burst (see announce.h) runs in phases. In phase 0 the primary job sends an ARP request or a neighbor
 * advertisement, called the first form. In phase 1 it sends an ARP reply (IPv4 only), called the second form.
 * The secondary job starts at phase 1 and sends both forms. Each later phase repeats both forms. A job waits
 * in a heap until it is due, and then in the ready queue of its priority. */
#include "speaker/layer2/net/announce.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"

constexpr int SCAN_MAX = 1024; /* maximum pairs examined in one announce_pop() call */
/* When rate-limited, wait for this many milliseconds' worth of tokens instead of waking for every frame. */
constexpr int STEP_MS = 10;
/* cost of the largest announce_item (two frames), in thousandths of a frame */
constexpr int ITEM_TOKENS_MAX = 2000;
constexpr int RETRY_MS = 10; /* initial delay before a failed send is retried */
constexpr unsigned RETRY_DOUBLINGS = 4; /* how many times the retry delay doubles */
constexpr int RETRIES_MAX = 6; /* After this many retries, a VIP moves on to its other interfaces. */
constexpr int SPREAD_STEP_MS = 10; /* The random delay of a repeat is up to this long for each other VIP, */
constexpr int SPREAD_MAX_MS = 300; /* but at most this long. */
constexpr int SLOW_FRAME_MS = 1000 / ANNOUNCE_SLOW_RATE_S + 1;
constexpr int SLOW_PAUSE_MAX_MS = 1000; /* After this pause, a switch has forgotten the earlier frames. */
constexpr int N_PHASES = ANNOUNCE_ROUNDS + 1;

enum announce_priority { /* The ready queues, highest priority first. */
        PRIO_VIP_FIRST,
        PRIO_IFACE_FIRST,
        PRIO_SECOND_FORM,
        PRIO_PRIMARY_REPEAT,
        PRIO_SLOW_ROUND,
        PRIO_VIP_SECONDARY,
        PRIO_IFACE_SECONDARY,
        PRIO_SECONDARY_REPEAT,
        PRIO_REFRESH,
        N_PRIORITIES
};

enum announce_job_state : uint8_t { JOB_IDLE, JOB_READY, JOB_WAITING };

struct announce_job { /* Every VIP has two jobs, so this struct is kept small. */
        union {
                struct { /* valid in state JOB_READY */
                        struct announce_job *prev, *next;
                };
                struct { /* valid in state JOB_WAITING */
                        uint64_t due_ms;
                        size_t heap_index;
                };
        };
        uint64_t seq; /* orders bursts by their start */
        /* Interface job: its own ifindex. VIP job: the cursor, which is the last interface visited. */
        unsigned ifindex;
        int frames; /* frames sent in the current phase */
        /* VIP job: its own address. Interface job: its family, and the cursor, which is the last VIP
         * visited. */
        struct ip ip;
        bool is_iface;
        bool secondary; /* this is the secondary job of the two */
        bool phase_started; /* a phase is in progress, so the cursor is valid */
        bool retry_pair; /* the pair at the cursor must be sent again */
        uint8_t retries; /* retries of that pair so far */
        uint8_t phase; /* completed phases; N_PHASES: the burst is over */
        enum announce_job_state state;
};

struct announce_bucket { /* A token bucket. */
        uint32_t rate_s;
        uint32_t capacity_ms; /* bucket size, as milliseconds' worth of rate_s */
        int64_t tokens; /* available tokens, in thousandths of a frame */
};

struct announce_job_list {
        struct announce_job **v; /* Sorted. Each element is an owned array of two jobs. */
        size_t n, cap;
};

struct announce {
        struct announce_conf conf;
        struct announce_job_list vips; /* sorted by address */
        struct announce_job_list ifaces; /* sorted by family and ifindex */
        struct {
                struct announce_job *head, *tail;
        } ready[N_PRIORITIES];
        struct announce_job **heap; /* min-heap by due time, with capacity for every job */
        size_t n_heap, heap_cap;
        uint64_t seq;
        /* Each frame is charged to total, and also to first_rounds (phases 0 and 1) or to repeats (later
         * phases and refreshes). */
        struct announce_bucket total, first_rounds, repeats;
        struct frame_limit limit;
        uint64_t slow_next_ms; /* when the slow round may send its next item */
        uint64_t slow_until_ms; /* when the jobs in the queue PRIO_SLOW_ROUND stop waiting for slow_next_ms */
        uint64_t seed; /* for the random delay of repeats */
        uint64_t refilled_ms; /* when the buckets were last refilled */
        struct announce_job *last_job; /* the job that produced the last item */
};

int announce_new(struct announce **ret, const struct announce_conf *conf)
{
        struct announce *a;

        if (conf->refresh_ms < 1000 || conf->rate_s < 10 || !conf->rng || !conf->may_announce ||
                !conf->primary_iface || conf->limit_s > FRAME_LIMIT_MAX ||
                (conf->limit_s > 0 && conf->limit_s < FRAME_LIMIT_MIN))
                return -EINVAL;
        a = xcalloc(1, sizeof(*a));
        a->conf = *conf;
        a->total = (struct announce_bucket){ conf->rate_s, ANNOUNCE_BUCKET_S * 1000, 0 };
        a->first_rounds = (struct announce_bucket){ conf->rate_s * ANNOUNCE_FIRST_ROUND_FACTOR, 25, 0 };
        a->repeats = (struct announce_bucket){ conf->rate_s, 200, 0 };
        a->limit.frames = conf->limit_s;
        a->seed = rng_next(conf->rng);
        *ret = a;
        return 0;
}

static void jobs_fini(struct announce_job_list *l)
{
        for (size_t i = 0; i < l->n; i++)
                free(l->v[i]);
        free(l->v);
}

struct announce *announce_free(struct announce *a)
{
        if (!a)
                return nullptr;
        jobs_fini(&a->vips);
        jobs_fini(&a->ifaces);
        free(a->heap);
        free(a);
        return nullptr;
}

static bool heap_before(const struct announce_job *x, const struct announce_job *y)
{
        return x->due_ms != y->due_ms ? x->due_ms < y->due_ms : x->seq < y->seq;
}

static void heap_put(struct announce *a, size_t at, struct announce_job *j)
{
        a->heap[at] = j;
        j->heap_index = at;
}

static void heap_fix(struct announce *a, size_t at, struct announce_job *j)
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

static enum announce_priority priority_of(const struct announce_job *j)
{
        if (j->secondary && j->phase > 1)
                return j->phase < N_PHASES ? PRIO_SECONDARY_REPEAT : PRIO_REFRESH;
        if (j->secondary)
                return j->is_iface ? PRIO_IFACE_SECONDARY : PRIO_VIP_SECONDARY;
        if (j->phase == 0)
                return j->is_iface ? PRIO_IFACE_FIRST : PRIO_VIP_FIRST;
        if (j->phase == N_PHASES - 1 && j->ip.family == IP_V4)
                return PRIO_SLOW_ROUND;
        return j->phase == 1 ? PRIO_SECOND_FORM : PRIO_PRIMARY_REPEAT;
}

static void unschedule(struct announce *a, struct announce_job *j)
{
        enum announce_priority t = priority_of(j);

        assert(j->state != JOB_WAITING || (j->heap_index < a->n_heap && a->heap[j->heap_index] == j));
        /* The priority of a job must not change while the job is queued. */
        assert(j->state != JOB_READY ||
                ((j->prev || a->ready[t].head == j) && (j->next || a->ready[t].tail == j)));
        if (j->state == JOB_READY) {
                *(j->prev ? &j->prev->next : &a->ready[t].head) = j->next;
                *(j->next ? &j->next->prev : &a->ready[t].tail) = j->prev;
        } else if (j->state == JOB_WAITING) {
                struct announce_job *last = a->heap[--a->n_heap];

                if (last != j)
                        heap_fix(a, j->heap_index, last);
        }
        j->state = JOB_IDLE;
}

static void enqueue(struct announce *a, struct announce_job *j)
{
        enum announce_priority t = priority_of(j);

        assert(j->state == JOB_IDLE);
        if (t == PRIO_SLOW_ROUND && !a->ready[t].head)
                a->slow_until_ms = a->refilled_ms + ANNOUNCE_SLOW_MS;
        j->next = nullptr;
        j->prev = a->ready[t].tail;
        *(j->prev ? &j->prev->next : &a->ready[t].head) = j;
        a->ready[t].tail = j;
        j->state = JOB_READY;
}

static void schedule(struct announce *a, struct announce_job *j, uint64_t due_ms)
{
        assert(j->state == JOB_IDLE);
        assert(a->n_heap < a->heap_cap); /* Room was reserved when the job was created. */
        j->due_ms = due_ms;
        j->state = JOB_WAITING;
        a->n_heap++;
        heap_fix(a, a->n_heap - 1, j);
}

static void start_burst(struct announce *a, struct announce_job both[static 2])
{
        a->seq++;
        for (struct announce_job *j = both; j < both + 2; j++) {
                unschedule(a, j);
                j->seq = a->seq;
                j->phase = j->secondary;
                j->phase_started = j->retry_pair = false;
                enqueue(a, j);
        }
}

/* @ifindex is 0 for the jobs of a VIP. */
static struct announce_job *jobs_new(const struct ip *ip, unsigned ifindex)
{
        struct announce_job *both = xcalloc(2, sizeof(*both));

        for (unsigned i = 0; i < 2; i++)
                both[i] = (struct announce_job){
                        .ip = *ip, .ifindex = ifindex, .is_iface = ifindex != 0, .secondary = i == 1
                };
        return both;
}

/* Inserts the two jobs @j at position @at of @l, and starts their burst. */
static void jobs_add(struct announce *a, struct announce_job_list *l, size_t at, struct announce_job *j)
{
        assert(at <= l->n);
        ARRAY_RESERVE(l->v, l->cap, l->n + 1);
        memmove(l->v + at + 1, l->v + at, (l->n - at) * sizeof(struct announce_job *));
        l->v[at] = j;
        l->n++;
        ARRAY_RESERVE(a->heap, a->heap_cap, 2 * (a->vips.n + a->ifaces.n));
        start_burst(a, j);
}

static void jobs_remove(struct announce *a, struct announce_job_list *l, size_t at)
{
        unschedule(a, l->v[at]);
        unschedule(a, l->v[at] + 1);
        free(l->v[at]);
        l->n--;
        memmove(l->v + at, l->v + at + 1, (l->n - at) * sizeof(struct announce_job *));
}

static int iface_cmp(const struct announce_job *j, enum ip_family family, unsigned ifindex)
{
        if (j->ip.family != family)
                return j->ip.family < family ? -1 : 1;
        return j->ifindex < ifindex ? -1 : j->ifindex > ifindex;
}

/* Returns the position of the first interface of @family whose ifindex is at least @ifindex, or the insertion
 * point. */
static size_t iface_position(const struct announce *a, enum ip_family family, unsigned ifindex)
{
        size_t lo = 0, hi = a->ifaces.n;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (iface_cmp(a->ifaces.v[mid], family, ifindex) < 0)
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

static struct announce_job *find_vip(const struct announce *a, const struct ip *ip)
{
        size_t at = vip_position(a, ip);

        return at < a->vips.n && ip_equal(&a->vips.v[at]->ip, ip) ? a->vips.v[at] : nullptr;
}

void announce_add(struct announce *a, const struct ip *ip)
{
        if (!find_vip(a, ip))
                jobs_add(a, &a->vips, vip_position(a, ip), jobs_new(ip, 0));
}

void announce_remove(struct announce *a, const struct ip *ip)
{
        size_t at = vip_position(a, ip);

        if (at < a->vips.n && ip_equal(&a->vips.v[at]->ip, ip))
                jobs_remove(a, &a->vips, at);
}

void announce_restart(struct announce *a, const struct ip *ip)
{
        struct announce_job *j = find_vip(a, ip);

        if (j)
                start_burst(a, j);
}

void announce_add_iface(struct announce *a, enum ip_family family, unsigned ifindex)
{
        size_t at = iface_position(a, family, ifindex);
        struct announce_job_list *l = &a->ifaces;

        if (at < l->n && iface_cmp(l->v[at], family, ifindex) == 0)
                start_burst(a, l->v[at]);
        else
                jobs_add(a, l, at, jobs_new(&(struct ip){ .family = family }, ifindex));
}

void announce_remove_iface(struct announce *a, enum ip_family family, unsigned ifindex)
{
        size_t at = iface_position(a, family, ifindex);
        struct announce_job_list *l = &a->ifaces;

        if (at < l->n && iface_cmp(l->v[at], family, ifindex) == 0)
                jobs_remove(a, l, at);
}

static void refill(struct announce_bucket *p, uint64_t passed_ms)
{
        p->tokens = MIN((int64_t)p->rate_s * p->capacity_ms, p->tokens + (int64_t)passed_ms * p->rate_s);
}

static struct announce_bucket *bucket_of(struct announce *a, const struct announce_job *j)
{
        return j->phase <= 1 ? &a->first_rounds : &a->repeats;
}

/* Returns whether the interface's job, rather than the VIP's, announces their pair. The pair belongs to the
 * burst that started later, even if that burst ends first. */
static bool iface_owns_pair(const struct announce_job *iface, const struct announce_job *vip)
{
        return (iface->phase < N_PHASES || vip->phase < N_PHASES) && iface->seq > vip->seq;
}

/* Returns the forms that @j must send for a pair in its current phase, or 0 for none. */
static unsigned forms_to_send(const struct announce *a, const struct announce_job *j, const struct ip *ip,
        unsigned ifindex, bool is_primary)
{
        unsigned all = ip->family == IP_V4 ? ANNOUNCE_AS_REQUEST | ANNOUNCE_AS_REPLY : ANNOUNCE_AS_REQUEST;

        if ((j->phase < N_PHASES && j->secondary == is_primary) ||
                !a->conf.may_announce(a->conf.ctx, ip, ifindex))
                return 0;
        if (j->secondary || j->phase > 1)
                return all;
        return j->phase == 0 ? ANNOUNCE_AS_REQUEST : all & ~(unsigned)ANNOUNCE_AS_REQUEST;
}

static bool next_iface(
        const struct announce *a, struct announce_job *vip, unsigned *budget, struct announce_item *ret)
{
        unsigned primary = a->conf.primary_iface(a->conf.ctx, &vip->ip),
                 from = vip->ifindex + !vip->retry_pair;

        for (size_t i = iface_position(a, vip->ip.family, vip->secondary ? from : MAX(from, primary));
                i < a->ifaces.n && a->ifaces.v[i]->ip.family == vip->ip.family && *budget > 0; i++) {
                const struct announce_job *iface = a->ifaces.v[i];
                bool is_primary = iface->ifindex == primary;

                --*budget;
                if (!vip->secondary && !is_primary)
                        return false;
                vip->ifindex = ret->ifindex = iface->ifindex;
                ret->forms = iface_owns_pair(iface + !is_primary, vip)
                        ? 0
                        : forms_to_send(a, vip, &vip->ip, iface->ifindex, is_primary);
                if (ret->forms)
                        return true;
        }
        return false;
}

static bool next_vip(
        const struct announce *a, struct announce_job *iface, unsigned *budget, struct announce_item *ret)
{
        size_t i = vip_position(a, &iface->ip);

        /* Skip the VIP at the cursor, which was already visited. The initial cursor is the all-zero address,
         * which is therefore the only address that is never announced. */
        if (!iface->retry_pair && i < a->vips.n && ip_equal(&a->vips.v[i]->ip, &iface->ip))
                i++;
        for (; i < a->vips.n && a->vips.v[i]->ip.family == iface->ip.family && *budget > 0; i++) {
                const struct announce_job *vip = a->vips.v[i];

                --*budget;
                iface->ip = ret->ip = vip->ip;
                ret->forms = iface_owns_pair(iface, vip)
                        ? forms_to_send(a, iface, &vip->ip, iface->ifindex,
                                  a->conf.primary_iface(a->conf.ctx, &vip->ip) == iface->ifindex)
                        : 0;
                if (ret->forms)
                        return true;
        }
        return false;
}

/* Finds the next pair in @j's current phase. Returns false if the phase is complete or @budget is used up. */
static bool next_pair(
        const struct announce *a, struct announce_job *j, unsigned *budget, struct announce_item *ret)
{
        bool found;

        *ret = (struct announce_item){ .ip = j->ip, .ifindex = j->ifindex, .first_round = j->phase <= 1 };
        if (!j->phase_started) {
                j->phase_started = true;
                j->frames = 0;
                if (j->is_iface)
                        j->ip = (struct ip){ .family = j->ip.family };
                else
                        j->ifindex = 0;
        }
        if (!j->retry_pair)
                j->retries = 0;
        found = j->is_iface ? next_vip(a, j, budget, ret) : next_iface(a, j, budget, ret);
        j->retry_pair = false;
        return found;
}

/* Returns the refresh interval. It is stretched so that all refreshes use at most a fifth of the rate,
 * assuming that every VIP has as many interfaces as the VIP of @j. */
static uint64_t refresh_ms(const struct announce *a, const struct announce_job *j)
{
        uint32_t rate_s = a->conf.limit_s ? MIN(a->conf.limit_s, a->conf.rate_s) : a->conf.rate_s;

        return MAX(a->conf.refresh_ms, (uint64_t)j->frames * a->vips.n * 5000 / rate_s);
}

/* Returns the random delay of the next repeat. It depends only on the VIP and the phase, so that the jobs of
 * other interfaces have no effect on it. */
static uint64_t spread_ms(const struct announce *a, const struct announce_job *j)
{
        struct rng rng = { a->seed + j->phase };

        if (j->is_iface)
                return 0;
        for (size_t i = 0; i < ip_bits(&j->ip) / 8; i++)
                rng.state = rng_next(&rng) + j->ip.b[i];
        return rng_below(&rng, MIN((a->vips.n - 1) * SPREAD_STEP_MS, (size_t)SPREAD_MAX_MS));
}

static void finish_phase(struct announce *a, struct announce_job *j, uint64_t now_ms)
{
        const bool completes_pair = j->secondary && j->phase == N_PHASES - 1;

        unschedule(a, j);
        j->phase_started = false;
        if (j->phase < N_PHASES)
                j->phase++;
        if (completes_pair)
                /* The refresh interval depends on the frame count of all pairs, so add the count of the
                 * primary job, which precedes this job in the array. */
                j->frames += (j - 1)->frames;
        /* If phase 0 sent nothing, skip phase 1 (the ARP replies). */
        if (j->phase == 1 && j->frames == 0)
                j->phase++;
        if (j->phase == 1)
                enqueue(a, j);
        else if (j->phase < N_PHASES)
                schedule(a, j, now_ms + ANNOUNCE_GAP_MS + spread_ms(a, j));
        else if (j->secondary && !j->is_iface && a->conf.refresh_ms != UINT32_MAX)
                schedule(a, j, now_ms + rng_jitter(a->conf.rng, refresh_ms(a, j), 10));
}

/* Returns the tokens of the total bucket that @j may use. Half of the bucket is reserved for primary jobs. */
static int64_t available_tokens(const struct announce *a, const struct announce_job *j)
{
        return a->total.tokens - (j->secondary ? (int64_t)a->total.rate_s * a->total.capacity_ms / 2 : 0);
}

/* Returns the time from which limit_s and the pace of the slow round allow @j to send. */
static uint64_t allowed_ms(const struct announce *a, const struct announce_job *j)
{
        bool urgent = !j->secondary && j->phase <= 1;
        uint64_t at = frame_limit_ready_ms(&a->limit, urgent || j->ip.family == IP_V6 ? 1 : 2, urgent);

        return priority_of(j) == PRIO_SLOW_ROUND ? MAX(at, MIN(a->slow_next_ms, a->slow_until_ms)) : at;
}

/* Postpones the slow round by the time that @frames take at its rate. */
static void delay_slow_round(struct announce *a, const struct ip *ip, unsigned frames, uint64_t now_ms)
{
        if (ip->family == IP_V4)
                a->slow_next_ms = MIN(MAX(a->slow_next_ms, now_ms) + (uint64_t)frames * SLOW_FRAME_MS,
                        now_ms + SLOW_PAUSE_MAX_MS);
}

/* Returns the highest-priority ready job that has enough tokens to send now, or nullptr. */
static struct announce_job *first_ready(struct announce *a)
{
        for (unsigned t = 0; t < N_PRIORITIES; t++) {
                struct announce_job *j = a->ready[t].head;

                if (j && MIN(available_tokens(a, j), bucket_of(a, j)->tokens) >= ITEM_TOKENS_MAX &&
                        allowed_ms(a, j) <= a->refilled_ms)
                        return j;
        }
        return nullptr;
}

/* Charges @frames to @j and its buckets. A negative number is a refund. */
static void spend(struct announce *a, struct announce_job *j, int frames)
{
        j->frames += frames;
        a->total.tokens -= frames * 1000;
        bucket_of(a, j)->tokens -= frames * 1000;
}

static int n_frames(const struct announce_item *i)
{
        return i->forms == (ANNOUNCE_AS_REQUEST | ANNOUNCE_AS_REPLY) ? 2 : 1;
}

bool announce_pop(struct announce *a, uint64_t now_ms, struct announce_item *ret)
{
        unsigned budget = SCAN_MAX;
        struct announce_job *j;

        refill(&a->total, now_ms - a->refilled_ms);
        refill(&a->first_rounds, now_ms - a->refilled_ms);
        refill(&a->repeats, now_ms - a->refilled_ms);
        a->refilled_ms = now_ms;
        for (; a->n_heap > 0 && a->heap[0]->due_ms <= now_ms && budget > 0; budget--) {
                j = a->heap[0];
                unschedule(a, j);
                enqueue(a, j);
        }
        while (budget > 0 && (j = first_ready(a)) != nullptr) {
                if (next_pair(a, j, &budget, ret)) {
                        spend(a, j, n_frames(ret));
                        frame_limit_add(&a->limit, (unsigned)n_frames(ret), now_ms);
                        if (!j->secondary)
                                delay_slow_round(a, &ret->ip, (unsigned)n_frames(ret), now_ms);
                        a->last_job = j;
                        return true;
                }
                if (budget > 0) {
                        finish_phase(a, j, now_ms);
                        budget--;
                }
        }
        return false;
}

void announce_retry(struct announce *a, const struct announce_item *item, uint64_t now_ms)
{
        struct announce_job *j = a->last_job;

        assert(j && j->state == JOB_READY); /* announce_pop() has just returned an item of this job. */
        spend(a, j, -n_frames(item));
        frame_limit_undo(&a->limit, (unsigned)n_frames(item));
        if (!j->is_iface && j->retries == RETRIES_MAX)
                return;
        unschedule(a, j);
        j->retry_pair = true;
        schedule(a, j, now_ms + (RETRY_MS << MIN(j->retries, RETRY_DOUBLINGS)));
        if (j->retries < RETRIES_MAX)
                j->retries++;
}

bool announce_may_probe(const struct announce *a, unsigned frames, bool urgent, uint64_t now_ms)
{
        return frame_limit_ready_ms(&a->limit, frames, urgent) <= now_ms;
}

void announce_count_probes(struct announce *a, const struct ip *ip, unsigned frames, uint64_t now_ms)
{
        frame_limit_add(&a->limit, frames, now_ms);
        delay_slow_round(a, ip, frames, now_ms);
}

/* Returns the time until a bucket holds enough tokens for a few frames. */
static uint64_t wait_ms(uint32_t rate_s, int64_t tokens)
{
        int64_t deficit = MAX((int64_t)rate_s * STEP_MS, (int64_t)ITEM_TOKENS_MAX) - tokens;

        return deficit > 0 ? (uint64_t)(deficit + rate_s - 1) / rate_s : 0;
}

uint64_t announce_deadline(struct announce *a)
{
        uint64_t due = a->n_heap > 0 ? a->heap[0]->due_ms : UINT64_MAX;

        for (unsigned t = 0; t < N_PRIORITIES; t++) {
                const struct announce_job *j = a->ready[t].head;
                uint64_t wait;

                if (!j)
                        continue;
                wait = MAX(wait_ms(a->total.rate_s, available_tokens(a, j)),
                        wait_ms(bucket_of(a, j)->rate_s, bucket_of(a, j)->tokens));
                due = MIN(due, MAX(a->refilled_ms + wait, allowed_ms(a, j)));
        }
        return due;
}
