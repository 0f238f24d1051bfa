/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* transcript - runs the scripts of a golden file on the allocator fixture, and compares the output of each step.
 *
 *     # A comment.
 *     == the title of a script
 *     pool a 10.0.0.0/30
 *     svc x
 *     alloc x
 *         x 10.0.0.0@a
 *
 * Each script starts with a new fixture. An indented line is expected output of the step above it.
 *
 * With UPDATE_GOLDEN=1 in the environment, the expected output is replaced with the actual output. Titles, steps
 * and comments stay as they are. Paths are relative to the root of the source tree. */
#include "test/lib/ipam/fixture.h"
#include "test/lib/unit.h"

/* Returns the number of scripts in the file. Returns 1 if there is none, so that transcript_check() runs and
 * reports that. */
int transcript_rows(const char *path);
/* Runs the script number @row. @run_step executes one line, and appends its output to w->out. */
void transcript_check(const char *path, int row, void (*run_step)(struct ipam_fixture *w, const char *line));

/* Defines the test @name, with one row for each script in test/unit/golden/FOLDER/NAME.txt. */
#define TRANSCRIPT_PATH(folder, name) "test/unit/golden/" #folder "/" #name ".txt"
#define TRANSCRIPTS(folder, name, run_step) \
        TEST(name, .rows = transcript_rows(TRANSCRIPT_PATH(folder, name))) \
        { \
                transcript_check(TRANSCRIPT_PATH(folder, name), _i, run_step); \
        }
