# SPDX-License-Identifier: Apache-2.0
"""The rules that several scenarios use.

On a busy machine, a library may abandon any attempt and start another. So a rule must give the same guarantee for any
number of attempts, also concurrent ones.
"""

import threading

from conformance.proxy import DISCONNECT, SILENCE

WRITES = ("put", "deleterange", "txn", "erase", "cancel", "hold", "releasehold")
LISTS = ("range", "rangestream")
READS = (*LISTS, "list", "find", "changes", "query")
TRANSFERS = ("create", "write", "read", "blobs")


def lose_first_responses(proxy, methods, instead=DISCONNECT, then=lambda request: None, only_ok=True):
    """Lets the node execute each distinct request of @methods, calls @then, and loses the response. Its retries pass.
    With @only_ok, errors pass too, so that an election cannot use up the fault. Returns the growing set of the requests."""
    lost, lock = set(), threading.Lock()

    def wrap(earlier_rule):
        def rule(request):
            identity = request.headers[":path"], request.body
            with lock:
                response = earlier_rule(request)
                if identity in lost or (only_ok and not response.is_ok):
                    return response
                lost.add(identity)
                then(request)
                return instead

        return rule

    proxy.rules |= {method: wrap(proxy.rules.get(method, proxy.forward)) for method in methods}
    return lost


def swallow(proxy, methods):
    """Neither forwards the requests of @methods nor responds. Returns the growing list of them."""
    held = []
    proxy.rules |= dict.fromkeys(methods, lambda request: held.append(request) or SILENCE)
    return held


def shorten_pages(proxy, method, request_class, response_class):
    """Limits each page to two items, and puts an empty page before it, as a node does that has reached its limit on work."""
    mark = b"after an empty page:"

    def rule(request):
        query = request.decode(request_class)
        follows_empty_page = query.page_token.startswith(mark)
        query.page_token, query.limit = query.page_token.removeprefix(mark), 2
        request.encode(query)
        response = proxy.forward(request)
        if response.is_ok and not follows_empty_page:
            response.encode(
                response_class(header=response.decode(response_class).header, next_page_token=mark + query.page_token)
            )
        return response

    proxy.rules[method] = rule
