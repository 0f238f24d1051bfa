/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failover_network - the network and the mute speakers of failover_fixture.h. Only the fixture uses it. */
#include "test/lib/speaker/failover_fixture.h"

struct failover_route failover_network_address(size_t i); /* Returns the memberlist address of node @i. */
/* Sets the callbacks that use the network. Their context is a struct failover_fixture_node. */
void failover_network_connect(struct failover_conf *conf);
bool failover_network_gossips(const struct failover_fixture *w, size_t a, size_t b);
bool failover_network_is_up(const struct failover_fixture *w, int host, int lan);
void failover_network_deliver_due(struct failover_fixture *w);
void failover_network_run_mute(struct failover_fixture *w, size_t i);
