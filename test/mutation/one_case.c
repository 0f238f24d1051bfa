/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a unit test program run only the test and loop index in CASE=name:index. Without that variable, the program
 * lists its cases and runs none. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void __real__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value, int start, int end);
void __wrap__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value, int start, int end);

void __wrap__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value, int start, int end)
{
        const char *wanted = getenv("CASE");

        for (int i = start; i < end; i++) {
                char name[256];

                (void)snprintf(name, sizeof(name), "%s:%d", test->name, i);
                if (!wanted)
                        printf("case %s\n", name);
                else if (strcmp(name, wanted) == 0)
                        __real__tcase_add_test(tc, test, signal, exit_value, i, i + 1);
        }
}
