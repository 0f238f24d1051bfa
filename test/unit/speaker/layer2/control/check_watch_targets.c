/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the speakers together watch every node twice. */
#include <stdio.h>
#include <string.h>

#include "speaker/layer2/control/watch_targets.h"
#include "test/lib/unit.h"

constexpr int NODES_MAX = 100;

static const struct {
        const char *name;
        size_t n_nodes, n_speakers; /* The first n_speakers nodes run a speaker. */
        size_t max;
        size_t want_watchers; /* For each node with a speaker. */
        size_t want_watchers_of_others;
} cases[] = {
        { "one node", 1, 1, NODES_MAX, 0, 0 },
        { "two nodes", 2, 2, NODES_MAX, 1, 0 },
        { "three nodes", 3, 3, NODES_MAX, 2, 0 },
        { "many nodes need only two targets each", 100, 100, 2, 2, 0 },
        { "one speaker", 5, 1, NODES_MAX, 0, 1 },
        { "two speakers", 5, 2, NODES_MAX, 1, 2 },
        { "few speakers", 40, 5, NODES_MAX, 2, 2 },
        { "the limit applies", 3, 3, 1, 1, 0 },
};

TEST(every_node_has_its_watchers, .rows = ARRAY_LEN(cases))
{
        static char names[NODES_MAX][32];
        static struct node nodes[NODES_MAX];
        struct watch_candidate v[NODES_MAX];
        size_t watchers[NODES_MAX] = {};

        for (size_t i = 0; i < cases[_i].n_nodes; i++) {
                (void)snprintf(names[i], sizeof(names[i]), "node%zu", i);
                nodes[i].meta.name = names[i];
                v[i] = (struct watch_candidate){ .node = &nodes[i], .has_speaker = i < cases[_i].n_speakers };
        }
        for (size_t self = 0; self < cases[_i].n_speakers; self++) {
                size_t n = watch_targets_select(v, cases[_i].n_nodes, names[self], cases[_i].max);

                for (size_t k = 0; k < n; k++) {
                        ck_assert_ptr_ne(v[k].node, &nodes[self]);
                        watchers[v[k].node - nodes]++;
                }
        }
        for (size_t i = 0; i < cases[_i].n_nodes; i++)
                ck_assert_msg(watchers[i] ==
                                (i < cases[_i].n_speakers ? cases[_i].want_watchers
                                                          : cases[_i].want_watchers_of_others),
                        "%s: %s has %zu watchers", cases[_i].name, names[i], watchers[i]);
}

UNIT_MAIN();
