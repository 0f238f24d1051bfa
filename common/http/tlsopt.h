/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tlsopt - translates MetalLB's TLS flags, which use Go's names and numbers, into OpenSSL settings. Pure: no
 * I/O, clock or logging. */
#include "common/base/err.h"

struct tlsopt { /* The settings, in the form that struct http_server_tls expects. */
        int min_version; /* An OpenSSL constant such as TLS1_3_VERSION. */
        char *ciphers; /* OpenSSL cipher list for TLS 1.2 and below; nullptr for the default. */
        char *groups; /* OpenSSL group list; nullptr for the default. */
        /* The requested suites and curves that a server cannot use with this OpenSSL, for a warning; nullptr
         * if there are none. */
        char *skipped;
};

/* Parses the three TLS flags. Returns 0, or -EINVAL with a message.
 * - @min_version: "VersionTLS10" to "VersionTLS13", or "" for TLS 1.3.
 * - @ciphers: comma-separated IANA names, or "" for the default. If the minimum is TLS 1.3, whose suites are
 *   fixed, the names are only checked.
 * - @curves: comma-separated numbers from the IANA registry "TLS Supported Groups", or "" for the default. */
int tlsopt_parse(struct tlsopt *ret, const char *min_version, const char *ciphers, const char *curves,
        struct err *e) MUST_CHECK;
void tlsopt_fini(struct tlsopt *o); /* Idempotent. */
