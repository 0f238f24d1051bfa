/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* metrics - a registry of counters, gauges and histograms, printed in the Prometheus text format 0.0.4. Pure:
 * no I/O, clock or logging.
 *
 * A family is one metric name, and a series is one combination of its label values. A pointer to a series
 * stays valid until the series is removed. Updates to a series are atomic, so the dataplane thread can count
 * while another thread prints. Creating or removing a series takes an internal lock, so keep those calls out
 * of fast paths. */
#include "common/base/base.h"
#include "common/base/buf.h"

struct metrics;
struct metrics_family;
struct series;

enum metric_type { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM };

struct metrics *metrics_new(void);
struct metrics *metrics_free(struct metrics *m);
DEFINE_CLEANUP(struct metrics, metrics_free);

/* Sets a function that is called, without a lock, whenever the family @name is too full for a new series. @is_first is
 * set once for each family. Call this before another thread uses @m. */
void metrics_on_full(struct metrics *m, void (*on_full)(struct metrics *m, const char *name, bool is_first));

constexpr int METRIC_SERIES_MAX = 20000; /* For each family. */
constexpr int METRIC_LABELS_MAX = 4;

/* Registers a metric family, or returns the existing family with that name. @labels is a null-terminated
 * list of label names in output order, or nullptr for no labels. @bounds holds the ascending bucket upper
 * bounds of a histogram, without +Inf. All strings and @bounds must be static. Returns nullptr if the name is
 * already registered with another type. */
struct metrics_family *metrics_family(struct metrics *m, enum metric_type type, const char *name,
        const char *help, const char *const *labels, const double *bounds, size_t n_bounds);

struct metric_def { /* One row of a module's table of metrics. See metrics_family(). */
        enum metric_type type;
        const char *name, *help;
        const char *labels[METRIC_LABELS_MAX + 1];
        const double *bounds; /* Set with METRIC_BOUNDS(). */
        size_t n_bounds;
        struct metrics_family **family; /* Receives the family; may be nullptr. */
        struct series **series; /* Receives the series with the label values @values; may be nullptr. */
        const char *values[METRIC_LABELS_MAX + 1];
};
#define METRIC_BOUNDS(array) .bounds = (array), .n_bounds = ARRAY_LEN(array)

/* Registers a table of metrics. Does nothing if @m is nullptr. */
void metrics_register(struct metrics *m, const struct metric_def *defs, size_t n);

/* Registers @n counters that always have the same label values, such as those of one IP address. A single
 * series holds all @n values, which saves memory. Only the names and help texts are taken from the rows after
 * the first. Returns the family for metrics_series() and metrics_remove(), or nullptr if @m is nullptr or a
 * name is already registered as another kind of metric. */
struct metrics_family *metrics_counter_group(struct metrics *m, const struct metric_def *defs, size_t n);

/* Returns the series with the given label values, and creates the series if needed. @values is
 * Null-terminated, has one entry per label name, and is copied. Returns nullptr if the family would exceed
 * METRIC_SERIES_MAX, if the number of values is wrong, or if @f is nullptr. */
struct series *metrics_series(struct metrics_family *f, const char *const *values);
/* Removes the series with the given label values. Does nothing if there is no such series. */
void metrics_remove(struct metrics_family *f, const char *const *values);

/* The series_* functions accept a null series and then do nothing. */
void series_add(struct series *s, double by); /* For a counter, @by must be >= 0. */
/* Adds 1 to the counter of row @index, in a series of metrics_counter_group(). */
void series_count(struct series *s, size_t index);
void series_set(struct series *s, double to);
void series_observe(struct series *s, double value);
/* Returns the value, the observation count for a histogram, or 0 for nullptr. */
double series_value(const struct series *s);

/* Appends all metrics to @out, with families sorted by name and series sorted by label values. HELP and TYPE
 * lines are printed for every family that has a series or has no labels. */
void metrics_print(struct metrics *m, struct buf *out);

/* Variadic shorthands: metrics_with(f, "a", "b") returns the series with the label values a and b, and
 * metrics_drop() removes that series. */
#define metrics_with(f, ...) metrics_series((f), (const char *const[]){ __VA_ARGS__, nullptr })
#define metrics_drop(f, ...) metrics_remove((f), (const char *const[]){ __VA_ARGS__, nullptr })
