/* SPDX-License-Identifier: Apache-2.0 */
/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* model_spread - which nodes of the model take part in spread groups. Pure: no I/O, clock or logging. */
#include "common/diagnose/model.h"

/* Returns the value of model.spread_off. Speakers whose reports cannot be read are assumed to use spread groups. */
const char *model_why_spread_is_off(struct model *m);
/* Sets elect_node.outside_spread in m->tables->nodes as the speakers do (speaker/layer2/control/speaker_nodes.h). */
void model_mark_spread_nodes(struct model *m);
