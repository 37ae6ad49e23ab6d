/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the web page. It reads the record and then follows changes after that read's revision, so
 * each entry is shown exactly once, even one written in between.
 */
#include "care.h"

const char page[] =
    "<!doctype html><html lang=en><meta charset=utf-8><title>Care record</title>\n"
    "<h1>Care plan</h1><p id=plan></p><h1>Visit notes</h1><ol id=notes></ol>\n"
    "<script type=module>\n"
    "function show({kind, text, carer}) {\n"
    "  let place = document.getElementById(kind);\n"
    "  if (kind == 'notes') place = place.appendChild(document.createElement('li'));\n"
    "  place.textContent = `${text} (${carer})`;\n"
    "}\n"
    "const url = `/people/${location.search.slice(1)}`;\n"
    "const record = await (await fetch(url)).json();\n"
    "if (record.error) throw document.body.textContent = record.error;\n"
    "[record.plan, ...record.notes].filter(Boolean).forEach(show);\n"
    "const changes = new EventSource(`${url}/changes?after=${record.revision}`);\n"
    "changes.onmessage = event => show(JSON.parse(event.data));\n"
    "changes.addEventListener('compacted', () => location.reload());\n"
    "changes.onerror = () => changes.readyState == changes.CLOSED && location.reload();\n"
    "</script>\n";
