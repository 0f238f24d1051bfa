# SPDX-License-Identifier: Apache-2.0
# Removes controller.image and speaker.image from the YAML of `helm get values`. A section that has nothing else is removed too, because
# an empty one would delete the chart's defaults.

/^[^ ]/ { is_component = /^(controller|speaker):$/; is_image = 0; heading = "" }
is_component && /^[^ ]/ { heading = $0 "\n"; next }
is_component && /^  [^ ]/ { is_image = /^  image:/ }
!is_image { print heading $0; heading = "" }
