/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - declarations that the files of the CLI share. Pure: no I/O, clock or logging.
 *
 * The layers, from the top. A file calls only files that are listed after it.
 *   1. main.c, cli.c: the entry point, which loads a snapshot and runs one command on it.
 *   2. options.c, fetch.c, bug_report.c, load.c, bug_report_read.c: the command line, the API server and files.
 *      The folder reclaim has the only command that writes. Its change_list.c also serves status.c and why.c.
 *   3. status.c, why.c, who.c, plan.c, check.c, pools.c, speakers.c, bgp.c: one file per command (commands.h).
 *   4. plan_bgp.c, plan_ignored.c, plan_namespaces.c, plan_apply.c, check_*.c, pool_users.c, diagnosis.c, missing_data.c:
 *      parts of the commands.
 *   5. table.c, encode.c, schema.c, schema_fields.c, yaml_errors.c, check_rbac.c, tar.c, redact.c: formats and static
 *      knowledge. */
#include "cli/commands/encode.h"

/* ---- check_report.c ---- */

enum check_level { CHECK_OK, CHECK_NOTE, CHECK_UNKNOWN, CHECK_WARN, CHECK_FAIL };

struct check_row {
        enum check_level level;
        const char *topic, *text;
        struct check_row *next;
};

struct check_report {
        struct model *model;
        struct check_row *first, *last;
        enum check_level worst;
        bool not_installed; /* MetalLB is not installed yet: the API server does not serve its CRDs. */
};

/* Adds one result to the table and raises c->worst to @level if that is more severe. */
void check_add_row(struct check_report *c, enum check_level level, const char *topic, const char *fmt, ...)
        PRINTF_LIKE(4, 5);

/* Writes the results. The table starts with the failures and then the warnings. */
void check_print(struct cli_output *out, const struct check_report *c);
const char *check_append_name(struct check_report *c, const char *list, const char *name);

/* ---- pools.c, speakers.c ---- */

/* These add the members "pools" and "speakers" to a document. model_simulate_allocation() must have run for the pools. */
void cli_encode_pools(struct encode_doc *d, struct model *m, const char *service_ns);
void cli_encode_speakers(struct encode_doc *d, struct model *m);

/* ---- bgp.c ---- */

/* Prints the table of sessions, or why there are none. Returns the number of established sessions. */
size_t cli_print_bgp_sessions(struct cli_output *out, struct model *m, size_t rows_max);
void cli_encode_bgp_sessions(struct encode_doc *d, struct model *m, const char *key);
/* Prints what each node does with one IP. Prints nothing if no BGPAdvertisement selects its pool. */
void cli_print_bgp_nodes(struct cli_output *out, struct model *m, const struct diagnose_address_result *a);

/* ---- check_bgp.c ---- */

void check_bgp(struct check_report *c); /* Adds no row if BGP is not in use. */

/* ---- missing_data.c ---- */

/* Adds the member "notes" with the lists that could not be read, closes the top-level object and writes the
 * document. */
void cli_finish_document(struct cli_output *out, struct encode_doc *d, const struct model *m);

/* ---- check_installation.c ---- */

/* The advice for a Pod with ErrImageNeverPull. */
#define CLI_PROVIDE_IMAGE \
        "If your Helm values or kustomization lack the images that `make cluster-images` prints, add them. If it was never loaded, as on a node that joined later, repeat the command that loaded it: `make deploy`, or `make cluster-images` and then apply the images that it prints. If the kubelet has imagePullCredentialsVerificationPolicy: AlwaysVerify, change that or use a registry"

void check_installation(struct check_report *c, const struct cli_check_probes *probes);
bool check_marks_dead_pods(const struct check_report *c); /* True if a controller has --mark-dead-pods. */

/* ---- check_nodes.c ---- */

void check_nodes(struct check_report *c);

/* ---- check_ranges.c ---- */

/* Checks that no pool overlaps IPs that the cluster uses, and that each range is in a subnet of a node. */
void check_ranges(struct check_report *c);

/* ---- check_fitness.c ---- */

/* Reports the nodes that do not forward or are cut off, and the IPs that the forwarding check does not cover. */
void check_fitness(struct check_report *c);

/* ---- diagnosis.c ---- */

enum cli_color cli_level_color(enum diagnose_level l);
/* Prints all nodes with their status in the election for one IP, candidates first and in rank order. Prints
 * nothing if the IP is in no pool, or if only BGP announces it. */
void cli_print_candidates(struct cli_output *out, struct model *m, const struct diagnose_address_result *a);

constexpr int CLI_CANDIDATES_MAX = 3; /* Number of nodes shown from the failover order of an IP. */

/* Adds the members that describe a diagnosed Service to the object that is open in @d. */
void cli_encode_service(struct encode_doc *d, struct model *m, const struct diagnose_result *result);

/* Warnings about a valid pool that probably does not mean what the user intended. */
constexpr int CLI_POOL_WARNINGS_MAX = 5;
struct cli_pool_warnings {
        const char *v[CLI_POOL_WARNINGS_MAX]; /* The first warnings, allocated in the model's arena. */
        size_t n, total;
};
/* These add to @w: the ranges outside the subnets of the nodes or of the selected interfaces, the entries that are ignored or
 * have host bits, and a misspelled annotation. */
void cli_warn_off_subnet(struct cli_pool_warnings *w, struct model *m, const struct pool *p);
void cli_warn_entries(struct cli_pool_warnings *w, struct model *m, const struct pool *p);
void cli_warn_annotation(struct cli_pool_warnings *w, struct model *m, const struct pool *p);
/* Adds the pool's namespaces that do not exist, and its namespaceSelectors if they match none, as its condition does. */
void cli_warn_namespaces(struct cli_pool_warnings *w, struct model *m, const struct pool *p);

constexpr int CLI_MOVES_MAX = 8;

struct cli_move {
        const struct nodereport_move *move;
        const char *to;
};

struct cli_move_list { /* The newest moves, newest first. A zero-initialized list is empty. */
        struct cli_move v[CLI_MOVES_MAX];
        size_t n;
};

/* Merges the moves of the IP of @c from all node reports into @l. Moves from before the Service was created
 * are left out, because another Service had the IP then. */
void cli_collect_moves(struct cli_move_list *l, const struct model *m, const struct model_claim *c);
