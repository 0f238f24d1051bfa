/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_report - writes the report that this node publishes about itself (common/report/nodereport.h).
 *
 * Each announcer sets its own fields of the report, and then schedules a write. The encoded report is passed to a
 * callback if it has changed: two seconds after the change, and at least two seconds after the previous report. */
#include <uv.h>

#include "common/report/nodereport.h"

struct node_reporter;

struct node_reporter_conf { /* The struct is copied. */
        uv_loop_t *loop;
        bool ignore_exclude_lb; /* --ignore-exclude-lb */
        unsigned debounce_ms; /* Delay from a change to the report; 0 means two seconds. */
        /* Receives each new report. @text is valid only during the call. */
        void (*write)(void *ctx, const char *text);
        void *ctx;
};

struct node_reporter *node_reporter_new(const struct node_reporter_conf *conf);
void node_reporter_close(struct node_reporter *nr, void (*closed)(void *ctx), void *ctx);

/* Returns the report. What its fields point to is borrowed until they change or node_reporter_close() is called. */
struct nodereport *node_reporter_report(struct node_reporter *nr);
/* Schedules a write after a change that concerns only this node. */
void node_reporter_schedule(struct node_reporter *nr);
/* Schedules a write after a change that @n_nodes nodes see at the same time. A random delay keeps the rate at which
 * the API server receives reports at about ten a second, regardless of the cluster size. */
void node_reporter_schedule_spread(struct node_reporter *nr, size_t n_nodes);
/* Makes a scheduled write happen within @ms, which must not be 0. */
void node_reporter_hurry(struct node_reporter *nr, unsigned ms);
