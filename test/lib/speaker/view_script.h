/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* view_script - drives a view (speaker/view/view.h) with a small line-based script language, and collects the
 * changes that the view reports. The local node is n1. Any error fails the test. */
#include "common/api/endpointslice.h"
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "speaker/view/view.h"

#define STORY_OBJECTS_MAX 400

enum story_kind { STORY_SERVICE, STORY_SLICE, STORY_NODE, STORY_POOL, STORY_AD };

struct story_object {
        enum story_kind kind;
        struct object *o;
};

struct story {
        struct view *view;
        struct story_object objects[STORY_OBJECTS_MAX];
        size_t n;
        uint64_t now_ms;
        char said[8192];
        /* NULL-terminated names of the nodes with a live speaker; NULL means all nodes. */
        const char *const *alive;
        bool lines; /* Not used by the script itself. Read by tests that create views for this script. */
        /* If true, only the "take" and "lose" commands change which VIPs are active. If false, every desired
         * VIP without a candidate list becomes active automatically. */
        bool by_hand;
        struct desired *taken; /* The desired set at the end of the last run, for automatic activation. */
};

bool story_alive(void *ctx, const char *node); /* Callback for struct members. @ctx is the script. */
int story_feed(struct view *v, enum story_kind kind, const struct object *old, const struct object *now,
        uint64_t now_ms);
void story_put(struct story *w, enum story_kind kind, const char *json);
void story_gone(struct story *w, enum story_kind kind, const char *ns, const char *name);
void story_run(struct story *w);
/* Runs the view, and checks that the changes reported since the last check equal @want. */
void story_expect(struct story *w, const char *want, const char *story);
/* Formats the desired set as text, such as "192.168.1.200[eth0]=n1[eth0],n2". */
void story_desired(const struct view *v, char out[static 512]);
void story_obey(struct story *w, const char *line, const char *story); /* Executes one line of the script. */
void story_fini(struct story *w);
