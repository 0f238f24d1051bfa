/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the metrics registry. A family is one metric name, and a series is one combination of its label
 * values. Families form a list sorted by name, and each family keeps its series in an array sorted by label
 * values. */
#include "common/runtime/metrics.h"

#include <math.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

/* Locking: the registry's lock protects the list of families, which only grows. Each family's lock protects
 * its table of series. Values are atomic and need no lock. Printing holds a family's lock for only
 * PRINT_BATCH series at a time and then resumes after the label values that it printed last, so a thread that
 * creates a series never waits for a whole scrape. */

constexpr int PRINT_BATCH = 64;
constexpr int NUMBER_LEN = 32; /* Fits "-1.7976931348623157e+308" and the terminating NUL. */

/* One time series. Its key (the label values) is stored after the buckets in the same allocation, to save
 * memory: there are several series per IP address. */
struct series {
        struct metrics_family *family;
        _Atomic double value; /* For a histogram, the sum of all observations. */
        /* In a histogram: one count per bound, then one for +Inf; the counts are not cumulative. In a counter
         * group: the counters after the first. */
        _Atomic uint64_t buckets[];
};

struct metrics_family {
        struct metrics_family *next; /* The list is sorted by name. */
        enum metric_type type;
        const char *name, *help;
        const char *labels[METRIC_LABELS_MAX];
        size_t n_labels;
        const double *bounds;
        size_t n_bounds, n_buckets;
        /* For the counters of a group after the first: the family that has the series, and the row's index. */
        struct metrics_family *group;
        size_t index;
        pthread_mutex_t lock;
        struct series **table; /* Sorted by key. */
        size_t n_series, cap;
        struct metrics *registry; /* nullptr until the family is registered. */
        atomic_bool was_full;
};

struct metrics {
        pthread_mutex_t lock;
        struct metrics_family *families;
        void (*on_full)(struct metrics *m, const char *name, bool is_first);
};

struct metrics *metrics_new(void)
{
        struct metrics *m = xcalloc(1, sizeof(*m));

        pthread_mutex_init(&m->lock, nullptr); /* Cannot fail on Linux with default attributes. */
        return m;
}

void metrics_on_full(struct metrics *m, void (*on_full)(struct metrics *m, const char *name, bool is_first))
{
        m->on_full = on_full;
}

static struct metrics_family *family_free(struct metrics_family *f)
{
        if (!f)
                return nullptr;
        for (size_t i = 0; i < f->n_series; i++)
                free(f->table[i]);
        free(f->table);
        pthread_mutex_destroy(&f->lock);
        free(f);
        return nullptr;
}
DEFINE_CLEANUP(struct metrics_family, family_free);

struct metrics *metrics_free(struct metrics *m)
{
        struct metrics_family *next;

        if (!m)
                return nullptr;
        for (struct metrics_family *f = m->families; f; f = next) {
                next = f->next;
                family_free(f);
        }
        pthread_mutex_destroy(&m->lock);
        free(m);
        return nullptr;
}

static struct metrics_family *family_new(
        enum metric_type type, const char *name, const char *help, const char *const *labels)
{
        struct metrics_family *f = xcalloc(1, sizeof(*f));

        pthread_mutex_init(&f->lock, nullptr);
        f->type = type;
        f->name = name;
        f->help = help;
        for (; labels && labels[f->n_labels]; f->n_labels++) {
                assert(f->n_labels < METRIC_LABELS_MAX);
                f->labels[f->n_labels] = labels[f->n_labels];
        }
        return f;
}

/* Inserts @f into the sorted list and returns @f. If the name is already registered, returns the existing
 * family instead, or nullptr if that family has another type. */
static struct metrics_family *family_insert(struct metrics *m, struct metrics_family *f)
{
        struct metrics_family **at;
        int order = -1;

        pthread_mutex_lock(&m->lock);
        for (at = &m->families; *at; at = &(*at)->next) {
                order = strcmp(f->name, (*at)->name);
                if (order <= 0)
                        break;
        }
        if (*at && order == 0) {
                f = (*at)->type == f->type ? *at : nullptr;
        } else {
                f->registry = m;
                f->next = *at;
                *at = f;
        }
        pthread_mutex_unlock(&m->lock);
        return f;
}

struct metrics_family *metrics_family(struct metrics *m, enum metric_type type, const char *name,
        const char *help, const char *const *labels, const double *bounds, size_t n_bounds)
{
        CLEANUP(family_freep) struct metrics_family *f = nullptr;
        struct metrics_family *registered;

        f = family_new(type, name, help, labels);
        if (type == METRIC_HISTOGRAM) {
                for (size_t i = 1; i < n_bounds; i++)
                        assert(bounds[i - 1] < bounds[i]);
                f->bounds = bounds;
                f->n_bounds = n_bounds;
                f->n_buckets = n_bounds + 1;
        }
        /* A family without labels has exactly one series. Create the series now, so that alerts see 0 before
         * the first event. */
        if (f->n_labels == 0)
                (void)metrics_series(f, nullptr);
        registered = family_insert(m, f);
        if (registered == f)
                f = nullptr;
        return registered;
}

struct metrics_family *metrics_counter_group(struct metrics *m, const struct metric_def *defs, size_t n)
{
        struct metrics_family *group = nullptr;

        assert(n > 0 && defs[0].labels[0]);
        for (size_t i = 0; m && i < n; i++) {
                CLEANUP(family_freep)
                struct metrics_family *f =
                        family_new(METRIC_COUNTER, defs[i].name, defs[i].help, defs[0].labels);
                struct metrics_family *registered;

                f->n_buckets = n - 1;
                f->group = group;
                f->index = i;
                registered = family_insert(m, f);
                if (registered == f)
                        f = nullptr;
                if (!registered || registered->n_buckets != n - 1)
                        return nullptr;
                if (i == 0)
                        group = registered;
        }
        return group;
}

/* Returns the size of a series in bytes, not counting its key. */
static size_t series_size(const struct metrics_family *f)
{
        return sizeof(struct series) + f->n_buckets * sizeof(uint64_t);
}

/* Returns the key of a series: its label values, each with a terminating NUL. */
static const char *key_of(const struct series *s)
{
        return (const char *)s + series_size(s->family);
}

static size_t key_size(const struct series *s)
{
        size_t size = 0;

        for (size_t i = 0; i < s->family->n_labels; i++)
                size += strlen(key_of(s) + size) + 1;
        return size;
}

/* Compares the key of @s with @key, label by label. */
static int key_cmp(const struct series *s, const char *key)
{
        for (size_t i = 0, at = 0; i < s->family->n_labels; i++, at += strlen(key + at) + 1) {
                int order = strcmp(key_of(s) + at, key + at);

                if (order != 0)
                        return order;
        }
        return 0;
}

/* Returns the index of the first series whose key is >= @key. The caller must hold the family's lock. */
static size_t table_find(const struct metrics_family *f, const char *key, bool *ret_equal)
{
        size_t lo = 0, hi = f->n_series;

        *ret_equal = false;
        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;
                int order = key_cmp(f->table[mid], key);

                if (order == 0)
                        *ret_equal = true;
                if (order < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

/* Makes room for one more series. The capacity starts at 1, because most families have a single series. */
static void table_make_room(struct metrics_family *f)
{
        if (f->n_series < f->cap)
                return;
        f->cap = f->cap ? f->cap * 2 : 1;
        f->table = xreallocarray(f->table, f->cap, sizeof(struct series *));
}

/* Inserts @s and returns @s, or returns the existing series with the same key. Returns nullptr if the table
 * is full. */
static struct series *table_get_or_insert(struct metrics_family *f, struct series *s)
{
        bool equal;
        size_t at;

        pthread_mutex_lock(&f->lock);
        at = table_find(f, key_of(s), &equal);
        if (equal) {
                s = f->table[at];
        } else if (f->n_series >= METRIC_SERIES_MAX) {
                s = nullptr;
        } else {
                table_make_room(f);
                memmove(f->table + at + 1, f->table + at, (f->n_series - at) * sizeof(struct series *));
                f->table[at] = s;
                f->n_series++;
        }
        pthread_mutex_unlock(&f->lock);
        return s;
}

/* Allocates a series without adding it to the table. Returns nullptr if the number of values differs from the
 * number of labels. */
static struct series *series_new(struct metrics_family *f, const char *const *values)
{
        size_t n = 0, len = 0;
        struct series *s;
        char *p;

        assert(!f->group);
        for (n = 0; values && values[n]; n++)
                len += strlen(values[n]) + 1;
        if (n != f->n_labels)
                return nullptr;
        s = xcalloc(1, series_size(f) + len);
        s->family = f;
        p = (char *)s + series_size(f);
        for (size_t i = 0; i < n; i++)
                p = stpcpy(p, values[i]) + 1;
        return s;
}

static void report_full(struct metrics_family *f)
{
        if (f->registry->on_full)
                f->registry->on_full(f->registry, f->name, !atomic_exchange(&f->was_full, true));
}

struct series *metrics_series(struct metrics_family *f, const char *const *values)
{
        struct series *s = f ? series_new(f, values) : nullptr,
                      *registered = s ? table_get_or_insert(f, s) : nullptr;
        const bool is_full = s && !registered;

        if (registered != s)
                free(s);
        if (is_full)
                report_full(f);
        return registered;
}

void metrics_register(struct metrics *m, const struct metric_def *defs, size_t n)
{
        for (const struct metric_def *d = defs; m && d < defs + n; d++) {
                struct metrics_family *f =
                        metrics_family(m, d->type, d->name, d->help, d->labels, d->bounds, d->n_bounds);

                if (d->family)
                        *d->family = f;
                if (d->series)
                        *d->series = metrics_series(f, d->values);
        }
}

void metrics_remove(struct metrics_family *f, const char *const *values)
{
        CLEANUP(freep) struct series *lookup_key = f ? series_new(f, values) : nullptr;
        struct series *removed = nullptr;
        size_t at;
        bool equal;

        if (!lookup_key)
                return;
        pthread_mutex_lock(&f->lock);
        at = table_find(f, key_of(lookup_key), &equal);
        if (equal) {
                removed = f->table[at];
                f->n_series--;
                memmove(f->table + at, f->table + at + 1, (f->n_series - at) * sizeof(struct series *));
        }
        pthread_mutex_unlock(&f->lock);
        free(removed);
}

static void value_add(struct series *s, double by)
{
        double old = atomic_load_explicit(&s->value, memory_order_relaxed);

        while (!atomic_compare_exchange_weak_explicit(
                &s->value, &old, old + by, memory_order_relaxed, memory_order_relaxed))
                ;
}

void series_add(struct series *s, double by)
{
        if (!s || s->family->type == METRIC_HISTOGRAM)
                return;
        if (s->family->type == METRIC_COUNTER && !(by >= 0))
                return; /* Prometheus would interpret a decreasing counter as a restart. */
        value_add(s, by);
}

void series_count(struct series *s, size_t index)
{
        assert(!s || (s->family->type == METRIC_COUNTER && index <= s->family->n_buckets));
        if (s && index > 0)
                atomic_fetch_add_explicit(&s->buckets[index - 1], 1, memory_order_relaxed);
        else
                series_add(s, 1);
}

void series_set(struct series *s, double to)
{
        if (s && s->family->type != METRIC_HISTOGRAM)
                atomic_store_explicit(&s->value, to, memory_order_relaxed);
}

void series_observe(struct series *s, double value)
{
        size_t i = 0;

        if (!s || s->family->type != METRIC_HISTOGRAM)
                return;
        while (i < s->family->n_bounds && !(value <= s->family->bounds[i]))
                i++;
        atomic_fetch_add_explicit(&s->buckets[i], 1, memory_order_relaxed);
        value_add(s, value);
}

double series_value(const struct series *s)
{
        uint64_t n = 0;

        if (!s)
                return 0;
        if (s->family->type != METRIC_HISTOGRAM)
                return atomic_load_explicit(&s->value, memory_order_relaxed);
        for (size_t i = 0; i <= s->family->n_bounds; i++)
                n += atomic_load_explicit(&s->buckets[i], memory_order_relaxed);
        return (double)n;
}

/* Formats an integer. Nearly all values are integers, and snprintf() would account for a third of the
 * printing time. Returns a pointer into @out, not necessarily to its start. */
static const char *format_integer(long long v, char out[static NUMBER_LEN])
{
        char *p = out + NUMBER_LEN - 1;
        long long magnitude = llabs(v);

        *p = '\0';
        do
                *--p = (char)('0' + magnitude % 10);
        while ((magnitude /= 10) > 0);
        if (v < 0)
                *--p = '-';
        return p;
}

/* Formats @v as the shortest text that parses back to @v. A double needs at most 17 digits. The search starts
 * at 15 digits, because at most one decimal of 15 or fewer digits parses to @v. */
static const char *format_number(double v, char out[static NUMBER_LEN])
{
        if (isnan(v))
                return "NaN";
        if (isinf(v))
                return v > 0 ? "+Inf" : "-Inf";
        if (fabs(v) < 9007199254740992.0 && trunc(v) == v)
                /* Integers below 2^53 have at most 16 digits. This path also avoids printing "-0". */
                return format_integer((long long)v, out);
        for (int digits = 15; digits <= 17; digits++) {
                (void)snprintf(out, NUMBER_LEN, "%.*g", digits, v);
                if (strtod(out, nullptr) == v)
                        break;
        }
        return out;
}

/* Returns the number of leading ASCII characters at @p that never need escaping. */
static size_t plain_length(const unsigned char *p)
{
        size_t n = 0;

        while (p[n] >= ' ' && p[n] < 0x80 && p[n] != '"' && p[n] != '\\')
                n++;
        return n;
}

/* Appends @text, escaped for text format 0.0.4: line feeds and backslashes always, and quotes in label values
 * (@quoted). Invalid UTF-8 would make Prometheus reject the whole scrape, so such bytes become U+FFFD. */
static void print_escaped(struct buf *out, const char *text, bool quoted)
{
        const unsigned char *p = (const unsigned char *)text;
        size_t remaining = strlen(text), n;

        for (; remaining > 0; p += n, remaining -= n) {
                size_t plain = plain_length(p);

                n = plain > 0 ? plain : buf_utf8_len(p, remaining);
                if (n == 0) {
                        buf_adds(out, "\xef\xbf\xbd");
                        n = 1;
                } else if (*p == '\n') {
                        buf_adds(out, "\\n");
                } else {
                        if (*p == '\\' || (*p == '"' && quoted))
                                buf_addc(out, '\\');
                        buf_add(out, p, n);
                }
        }
}

/* Appends one sample line: name_suffix{a="x",le="0.5"} value. If @le is nullptr, the le label is omitted. */
static void print_sample(struct buf *out, const struct metrics_family *f, const struct series *s,
        const char *suffix, const char *le, double value)
{
        const char *sep = "{", *v = key_of(s);
        char text[NUMBER_LEN];

        buf_adds(out, f->name);
        buf_adds(out, suffix);
        for (size_t i = 0; i < f->n_labels; i++, v += strlen(v) + 1) {
                buf_adds(out, sep);
                buf_adds(out, f->labels[i]);
                buf_adds(out, "=\"");
                print_escaped(out, v, true);
                buf_addc(out, '"');
                sep = ",";
        }
        if (le) {
                buf_adds(out, sep);
                buf_adds(out, "le=\"");
                buf_adds(out, le);
                buf_addc(out, '"');
        }
        if (f->n_labels > 0 || le)
                buf_addc(out, '}');
        buf_addc(out, ' ');
        buf_adds(out, format_number(value, text));
        buf_addc(out, '\n');
}

static void print_series(struct buf *out, const struct metrics_family *f, const struct series *s)
{
        uint64_t cumulative = 0;
        char le[NUMBER_LEN];

        if (f->group) {
                print_sample(out, f, s, "", nullptr,
                        (double)atomic_load_explicit(&s->buckets[f->index - 1], memory_order_relaxed));
                return;
        }
        if (f->type != METRIC_HISTOGRAM) {
                print_sample(out, f, s, "", nullptr, series_value(s));
                return;
        }
        for (size_t i = 0; i <= f->n_bounds; i++) {
                cumulative += atomic_load_explicit(&s->buckets[i], memory_order_relaxed);
                print_sample(out, f, s, "_bucket", i < f->n_bounds ? format_number(f->bounds[i], le) : "+Inf",
                        (double)cumulative);
        }
        print_sample(out, f, s, "_sum", nullptr, atomic_load_explicit(&s->value, memory_order_relaxed));
        /* The count always equals the +Inf bucket. */
        print_sample(out, f, s, "_count", nullptr, (double)cumulative);
}

static void print_family_header(struct buf *out, const struct metrics_family *f)
{
        static const char *const types[] = { "counter", "gauge", "histogram" };

        buf_adds(out, "# HELP ");
        buf_adds(out, f->name);
        buf_addc(out, ' ');
        print_escaped(out, f->help, false);
        buf_adds(out, "\n# TYPE ");
        buf_adds(out, f->name);
        buf_addc(out, ' ');
        buf_adds(out, types[f->type]);
        buf_addc(out, '\n');
}

/* Prints up to PRINT_BATCH series: from the start if *@first is set, otherwise after the key in @last.
 * Returns true if more series remain, and then stores the last printed key in @last. */
static bool print_batch(struct buf *out, struct metrics_family *printed, struct buf *last, bool *first)
{
        struct metrics_family *f = printed->group ? printed->group : printed;
        bool equal = false, more;
        size_t at = 0, end;

        pthread_mutex_lock(&f->lock);
        if (!*first) {
                at = table_find(f, last->p, &equal);
                at += equal;
        }
        if (*first && (f->n_series > 0 || f->n_labels == 0))
                print_family_header(out, printed);
        *first = false;
        end = MIN(at + PRINT_BATCH, f->n_series);
        more = end < f->n_series;
        for (size_t i = at; i < end; i++)
                print_series(out, printed, f->table[i]);
        if (more) {
                buf_reset(last);
                buf_add(last, key_of(f->table[end - 1]), key_size(f->table[end - 1]));
                more = buf_ok(out);
        }
        pthread_mutex_unlock(&f->lock);
        return more;
}

void metrics_print(struct metrics *m, struct buf *out)
{
        CLEANUP(buf_fini) struct buf last = {};
        struct metrics_family *f;

        pthread_mutex_lock(&m->lock);
        f = m->families;
        pthread_mutex_unlock(&m->lock);
        while (f) {
                bool first = true;

                while (print_batch(out, f, &last, &first))
                        ;
                pthread_mutex_lock(&m->lock);
                f = f->next;
                pthread_mutex_unlock(&m->lock);
        }
}
