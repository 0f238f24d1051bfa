/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* describe - parts of messages that several diagnoses and commands share. Pure: no I/O, clock or logging. */
#include "common/diagnose/model.h"

constexpr int DIAGNOSE_NAMES_MAX = 6; /* Maximum number of entries shown in one list. */

/* The format takes the install namespace. */
#define DIAGNOSE_CHECK_PODS "See `kubectl get pods -n %s -o wide`"
/* Returns the advice for an IP that lacks a running speaker. If @ip is the address of a Node that is not Ready, the
 * advice includes deleting that Node, because no other node may announce the IP until then. */
const char *diagnose_advise_missing_speaker(struct model *m, const struct ip *ip);

/* Names what a pool needs in order to be announced. Users of layer 2 alone are not told about BGP. */
static inline const char *diagnose_advertisement_kinds(bool uses_bgp)
{
        return uses_bgp ? "L2Advertisement or BGPAdvertisement" : "L2Advertisement";
}

struct diagnose_name_list {
        struct model *model;
        const char *text;
        size_t n;
};

void diagnose_add_name(struct diagnose_name_list *l, const char *name);
/* Returns the list as "a, b, c", which ends with "and 3 more" if it is too long. */
const char *diagnose_names_text(const struct diagnose_name_list *l);

/* Explains why no speaker is running, with advice. The string is allocated in m->arena. */
const char *diagnose_no_speaker(struct model *m);
/* If the Pod Security label of the install namespace rejects speaker Pods, returns that label and the command
 * that changes it, in m->arena. Otherwise returns nullptr. */
const char *diagnose_pod_security(struct model *m);

/* If objects of @kind exist only outside the install namespace, returns a clause such as "; IPAddressPool lan
 * is in namespace default, where it is ignored". Otherwise returns "". The string is allocated in
 * m->arena. */
const char *diagnose_describe_misplaced(struct model *m, enum snapshot_kind kind);

const char *diagnose_format_mac(struct arena *a, const uint8_t mac[static 6]);
/* Returns the ranges of the pool as written in its spec, such as "10.0.0.1-10.0.0.9,fd00::/64". The string is
 * allocated in m->arena. */
const char *diagnose_format_ranges(struct model *m, const struct pool *p);
