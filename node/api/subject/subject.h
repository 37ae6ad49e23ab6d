/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the service strongroom.v1.Subject (proto/subject_export.proto).
 */
#ifndef SR_NODE_API_SUBJECT_SUBJECT_H
#define SR_NODE_API_SUBJECT_SUBJECT_H

#include "node/api/core/core.h"

extern const struct api_service api_subject_service;

#endif
