/* SPDX-License-Identifier: Apache-2.0 */
/* kubectl-metallb - the kubectl plugin, which kubectl runs for `kubectl metallb`. When it is invoked under
 * the name kubectl_complete-metallb, it provides the candidates for kubectl's own shell completion. */
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"

int main(int argc, char **argv)
{
        static char complete[] = "__complete";
        const char *slash = argc > 0 ? strrchr(argv[0], '/') : NULL;
        const char *name = slash ? slash + 1 : argc > 0 ? argv[0] : "";
        char **words;
        int r;

        if (strcmp(name, "kubectl_complete-metallb") != 0)
                return explain_main("kubectl metallb", argc, argv);
        words = calloc((size_t)argc + 2, sizeof(*words));
        if (!words)
                return 1;
        words[0] = argv[0];
        words[1] = complete;
        memcpy(words + 2, argv + 1, (size_t)(argc - 1) * sizeof(*words));
        r = explain_main("kubectl metallb", argc + 1, words);
        free(words);
        return r;
}
