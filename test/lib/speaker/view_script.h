/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* view_script - drives a view and its layer 2 view (speaker/layer2/view/l2view.h) with a small line-based script language, and collects the
 * changes that the view reports. The local node is n1. Any error fails the test. */
#include "common/api/endpointslice.h"
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "speaker/layer2/view/l2view.h"

constexpr int VIEW_SCRIPT_OBJECTS_MAX = 400;

enum view_script_kind {
        VIEW_SCRIPT_SERVICE,
        VIEW_SCRIPT_ENDPOINTSLICE,
        VIEW_SCRIPT_NODE,
        VIEW_SCRIPT_POOL,
        VIEW_SCRIPT_L2ADV
};

struct view_script_object {
        enum view_script_kind kind;
        struct object *o;
};

struct view_script_conf { /* See view_conf and l2view_conf. */
        const char *node, *lb_class;
        uint32_t grace_ms;
        const struct members *members;
        bool use_candidate_lists, probe_new_vips;
        enum node_meta_reach (*reachability)(
                void *ctx, const char *node, const struct ip *ip, const char *const *interfaces, size_t n);
};

struct view_script {
        struct view *shared;
        struct l2view *view;
        struct view_script_object objects[VIEW_SCRIPT_OBJECTS_MAX];
        size_t n;
        uint64_t now_ms;
        char reported[8192];
        /* Null-terminated names of the nodes with a live speaker; nullptr means all nodes. */
        const char *const *alive;
        /* If true, only the "take" and "lose" commands change which VIPs are active. If false, every desired
         * VIP without a candidate list becomes active automatically. */
        bool manual_activation;
        /* The desired set at the end of the last run, for automatic activation. */
        struct desired *last_desired;
};

bool view_script_is_alive(void *ctx, const char *node); /* Callback for struct members. @ctx is the script. */
void view_script_init(struct view_script *w, const struct view_script_conf *conf); /* Creates both views. */
void view_script_update(struct view_script *w, enum view_script_kind kind, const struct object *old,
        const struct object *now);
/* Runs one batch, as the control loop does. Returns true if all work is done. */
bool view_script_batch(struct view_script *w, size_t budget,
        void (*report)(void *ctx, const struct l2view_change *c), void *ctx);
bool view_script_is_dirty(const struct view_script *w);
uint64_t view_script_deadline(const struct view_script *w);
void view_script_put(struct view_script *w, enum view_script_kind kind, const char *json);
void view_script_delete(struct view_script *w, enum view_script_kind kind, const char *ns, const char *name);
void view_script_run(struct view_script *w);
/* Runs the view, and checks that the changes reported since the last check equal @want. */
void view_script_expect(struct view_script *w, const char *want, const char *case_name);
/* Formats the desired set as text, such as "192.168.1.200[eth0]=n1[eth0],n2". */
void view_script_format_desired(const struct l2view *v, char out[static 512]);
/* Executes one line of the script. */
void view_script_exec(struct view_script *w, const char *line, const char *case_name);
void view_script_fini(struct view_script *w);
