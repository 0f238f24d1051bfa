/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* model - an independent, deliberately naive implementation of the allocation rules. It uses small integers
 * for addresses, linear searches, and no product code. The model does not predict the allocator's result; it
 * checks whether that result is allowed.
 *
 * Addresses are encoded as numbers: IPv4 10.0.A.B is A * 256 + B, and IPv6 fd00::X is MODEL_V6 + X. */
#include <stddef.h>
#include <stdint.h>

enum { MODEL_POOLS = 7, MODEL_SVCS = 24, MODEL_NS = 3, MODEL_V6 = 4096, MODEL_NODES = 2, MODEL_NONE = -1 };

struct model_range {
        int first, last;
};

struct model_pool {
        bool exists, broken; /* @broken: the pool has an additional range that cannot be parsed. */
        int age;
        struct model_range r[3];
        int n;
        bool noauto, buggy, pinned;
        int prio, ns, ns_label, svc_label; /* MODEL_NONE if the rule is not set. */
        struct model_range reserved;
        bool has_reserved;
        bool is_invalid; /* Computed by model_validate_pools(). */
};

enum model_policy { MODEL_SINGLE, MODEL_PREFER, MODEL_REQUIRE };
enum model_families { MODEL_4, MODEL_6, MODEL_46, MODEL_64, MODEL_UNKNOWN, MODEL_EMPTY };

enum { MODEL_REMEMBERS = 4 }; /* Addresses of each family, including the current one. */

struct model_former { /* The former addresses of one family, most recent first. */
        int v[MODEL_REMEMBERS], n;
};

struct model_svc {
        bool exists, is_lb;
        bool is_other_class; /* The Service has a different loadBalancerClass. */
        /* The Service has more labels than are kept as text, and cannot be parsed whole. */
        bool is_oversized;
        int age, ns, label;
        enum model_families families;
        enum model_policy policy;
        int ips[2], n_ips; /* Requested addresses. */
        bool bad_ips; /* The Service requests something that is not an IP address. */
        int pool; /* Requested pool; MODEL_POOLS stands for a pool that never exists. */
        int key; /* Sharing key; 0: none. */
        bool local;
        int selector;
        unsigned ports; /* Bit set of ports. */
        int external; /* Address in spec.externalIPs, or MODEL_NONE. */
        /* The status, read after each operation. */
        int now[2], n_now;
        int pool_annotation; /* The pool that the annotation names, or MODEL_NONE. */
        struct model_former former[2]; /* For IPv4 and for IPv6. */
        /* The status before the operation. */
        struct model_former was_former[2];
        int was[2], n_was, was_pool_annotation;
        bool was_satisfied, was_edited; /* @was_edited: the current operation changed the Service. */
        int was_pool[2];
        /* The Service had an address at some earlier time, so it may be served before older Services that
         * never had one. */
        bool ever_had_ip;
        bool ever_had_family[2]; /* The same for IPv4 and for IPv6. */
};

struct model {
        struct model_pool pools[MODEL_POOLS];
        struct model_svc svcs[MODEL_SVCS];
        int ns_label[MODEL_NS];
        int nodes[MODEL_NODES];
};

void model_validate_pools(struct model *m);
/* Returns the valid pool that contains @ip, or MODEL_NONE. */
int model_pool_of(const struct model *m, int ip);
bool model_is_buggy(int ip);
bool model_has_only_nodes(const struct model *m, const struct model_pool *p, bool v6);
bool model_pool_allows(const struct model *m, const struct model_pool *p, const struct model_svc *s);
bool model_is_managed(const struct model_svc *s);
/* True if the Service accepts any address of its families and shares none. */
bool model_is_plain(const struct model_svc *s);
/* True if, with @ip from outside all pools in its status, the Service would look as if another load balancer
 * served it. */
bool model_looks_foreign(const struct model *m, const struct model_svc *s, int ip);
/* True if @ip is in spec.externalIPs of a Service, or in a status that another load balancer writes. */
bool model_is_external(const struct model *m, int ip);
bool model_wants(const struct model_svc *s, int ip); /* True if @ip is of one of the Service's families. */
bool model_request_is_invalid(const struct model_svc *s);
bool model_keeps_nothing(const struct model_svc *s);
/* True if the two Services may share an address. */
bool model_may_share(const struct model_svc *a, const struct model_svc *b);
/* With @strict, true if the pools require that @s keeps @ip. Without @strict, true if they allow it. */
bool model_may_keep(const struct model *m, const struct model_svc *s, int ip, bool strict);
/* True if @s could get @ip now, because the address is free or can be shared with all its owners. With
 * @on_request, autoAssign is ignored. */
bool model_can_have(const struct model *m, const struct model_svc *s, int ip, bool on_request);
/* True if the Service has everything that it requests. */
bool model_satisfied(const struct model *m, const struct model_svc *s);
/* Returns nullptr if nothing that the Service still lacks is available. Otherwise returns a description of
 * what it could have been given. */
const char *model_missed_allocation(const struct model *m, const struct model_svc *s);
/* True if both Services request addresses that they could get if both released their current ones. */
bool model_could_swap(struct model *m, struct model_svc *a, struct model_svc *b);
/* Automatic selection prefers a lower rank: pinned pools by priority, then all others, and pools of node IPs last. */
int model_rank(const struct model *m, int pool, bool v6);
/* Returns the address of one family that a Service without a sharing key or specific request should get, or
 * MODEL_NONE. */
int model_first_fit(const struct model *m, const struct model_svc *s, bool v6);

/* Returns the position of @ip in @l, or MODEL_REMEMBERS. */
int model_former_position(const struct model_former *l, int ip);
/* Returns what the Service must remember of one family, if it has had no address but those before and after the
 * operation. */
struct model_former model_expected_former(const struct model_svc *s, bool v6);
/* Returns the most recent address in @l that automatic selection could give @s, and that no other Service had before
 * the operation. Returns MODEL_NONE if there is none. */
int model_first_free_former(const struct model *m, const struct model_svc *s, const struct model_former *l);

/* Convert between a model address and its text. Parsing returns MODEL_NONE for an address outside the
 * model. */
const char *model_ip_text(int ip, char out[static 32]);
int model_ip_number(const char *text);
const char *model_key_text(int i, char out[static 16]); /* Returns the "namespace/name" of Service @i. */
/* True if the Service had @ip before the current operation. */
bool model_had(const struct model_svc *s, int ip);
bool model_has(const struct model_svc *s, int ip);
