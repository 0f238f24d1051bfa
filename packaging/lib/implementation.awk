# SPDX-License-Identifier: Apache-2.0
# Decides which implementation a container has. It replaces each field "program=IMAGE", which ends with ",flag" if the container has the
# flag that only the chart and the manifest of metallb-c set. MetalLB's image exits on that flag, so it never runs under them.
#
# "MetalLB+metallb-c" is the image of metallb-c under MetalLB's chart or manifest. All versions of MetalLB begin with 0.

function implementation(program) {
        if (program ~ /,flag$/) return "metallb-c"
        return program ~ /metallb-c\/|:v1\.[0-9]+\.[0-9]/ ? "MetalLB+metallb-c" : "MetalLB"
}

{
        for (i = 1; i <= NF; i++)
                if ($i ~ /^program=/) $i = implementation($i)
        print
}
