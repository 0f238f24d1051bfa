/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pod_proof - what the speaker Pods prove about their speakers. Pure: no I/O, clock or logging. */
#include "common/api/misc.h"

/* A Pod that takes longer than this to create or to delete is stuck, for example on an image or a dead node. */
constexpr int POD_PROOF_START_S = 10;

/* True if a process's own Pod is being deleted, is gone, or has been replaced. @pods are all Pods that may be
 * that Pod, and @uid is its UID, or nullptr if the process has never seen it. */
bool pod_proof_is_deleted(const struct pod *const *pods, size_t n, const char *uid);
/* Returns the Pod in which a node's speaker last ran, among the speaker Pods of that node; nullptr if @n is
 * 0. */
const struct pod *pod_proof_last_speaker(const struct pod *const *pods, size_t n);
/* True if a speaker is about to start on the node of @pod: the kubelet is creating its container, or Kubernetes is
 * replacing the Pod. @now_s is Unix time. */
bool pod_proof_is_starting(const struct pod *pod, int64_t now_s);
/* True if the speaker of @pod runs, as far as the kubelet has reported. */
bool pod_proof_is_running(const struct pod *pod);
/* True if the kubelet will start no container of @pod again. */
bool pod_proof_is_finished(const struct pod *pod);
