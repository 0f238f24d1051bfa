/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bug_report - writes the archive of `kubectl metallb bug-report`, and reads it back for --from. The archive is
 * an uncompressed tar file with one directory, BUG_REPORT_DIR:
 *
 *   report.json                 format, time, namespace, versions, the files, and each missing part with its cause
 *   objects/PLURAL.json         one List per resource, filtered by redact.h
 *   node-reports/NODE.json      the report of each speaker
 *   logs/POD[.previous].log     the end of the log of the controller or speaker container
 *
 * Secrets are never requested, and redact.h removes the passwords of other objects. */
#include "cli/commands/commands.h"
#include "common/kube/config/conf.h"

#define BUG_REPORT_DIR "metallb-bug-report"
constexpr int BUG_REPORT_FORMAT = 1;

/* Limits. Whatever exceeds one of them is listed as missing. */
constexpr size_t BUG_REPORT_MAX = 256 << 20; /* Bytes of all files. */
constexpr size_t BUG_REPORT_LIST_MAX = 64 << 20; /* Bytes of one list of objects. */
constexpr size_t BUG_REPORT_LOG_MAX = 1 << 20; /* Bytes that are kept from the end of one log. */
constexpr int BUG_REPORT_PODS_MAX = 50; /* Number of Pods whose logs are collected. */

struct bug_report_conf {
        const struct kube_conf *kube;
        const char *install_ns; /* nullptr to detect it. */
        const char *ns_hint; /* See struct snapshot. */
        const char *path; /* The file to create; "-" for stdout; nullptr for a name that contains the time. */
        int64_t now_s;
        unsigned timeout_s; /* For each request. */
        enum cli_format format; /* Of the summary. */
};

/* Collects the report, writes the archive and appends a summary to @out. Blocks until it is done. A part that
 * cannot be read is not an error. Returns 0, or a negative code with a message if the API server is unreachable
 * or rejects the credentials, or if the file exists or cannot be written. */
int bug_report_write(struct buf *out, const struct bug_report_conf *conf, struct err *e) MUST_CHECK;

/* Adds the objects of an archive to @s, marks the missing lists, and sets the namespace and the time. Returns 0,
 * or ERR_MALFORMED or ERR_TOO_BIG with a message. */
int bug_report_read(struct snapshot *s, const char *bytes, size_t len, struct err *e) MUST_CHECK;
