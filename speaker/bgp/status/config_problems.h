/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* config_problems - reports the errors and warnings of the BGP objects. A missing reference is left out
 * on the nodes that the object does not select. */
#include "common/base/buf.h"
#include "common/bgp/config.h"

/* Logs each problem that @conf introduces, changes or fixes. @previous may be nullptr. */
void bgp_config_problems_log(
        const struct bgpconf *conf, const struct bgpconf *previous, const struct inventory *inventory);
/* Appends one line for each invalid object, for the ConfigurationState. Past 64 of a kind, the rest is counted. */
void bgp_config_problems_format(
        struct buf *out, const struct bgpconf *conf, const struct inventory *inventory);
/* Appends such a line for an error that @conf does not know. */
void bgp_config_problems_add(struct buf *out, enum bgpconf_kind kind, const char *name, const char *error);
