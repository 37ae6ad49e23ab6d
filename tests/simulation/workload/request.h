/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates operations of the history to calls of the KV service, and their responses back.
 */
#ifndef SR_TESTS_SIMULATION_REQUEST_H
#define SR_TESTS_SIMULATION_REQUEST_H

#include "proto/rpc.pb-c.h"
#include "tests/simulation/checks/history.h"
#include "tests/simulation/rpc.h"

/* Start the call of @op, with the same message each time. @request has all fields but path,
 * message, and response. */
void request_start(struct world *world, struct rpc **handle, const struct op *op,
                   struct rpc_request request);
/* Set revision, wrote, and found of @op. False when @response does not fit the operation. */
bool request_take_response(struct op *op, const void *response);
/* Converts @kv, which is NULL if the key was not found. */
struct found request_found(const Mvccpb__KeyValue *kv);

#endif
