/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* files - reads and writes files for tests. Every error fails the test. */
#include <cjson/cJSON.h>

void files_write(const char *path, const char *text);
void files_write_in(const char *dir, const char *name, const char *text);
/* Replaces the file atomically, as the kubelet does in a mounted Secret. */
void files_replace(const char *path, const char *text);
void files_replace_in(const char *dir, const char *name, const char *text);
/* Returns an array of the objects in manifests/metallb.yaml. The caller deletes the array. */
cJSON *files_read_manifests(void);
/* Fails at the first line in which @got differs from the file. UPDATE_GOLDEN=1 replaces the file instead. */
void files_expect_golden(const char *path, const char *got);
