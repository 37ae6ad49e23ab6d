# SPDX-License-Identifier: Apache-2.0
"""Tests the archive with which a privacy officer responds to an access request, in Chromium."""

import base64
import json
import os
import re

import pytest

from harness.console.office import DANA, Office

NOTE = b"Symptom: a persistent cough.\n"
# Its layout, and the digits of its numbers, are those of a FHIR server.
OBSERVATION = """{"resourceType": "Observation", "id": "o1", "status": "%s",
  "code": {"coding": [{"system": "http://loinc.org", "code": "29463-7", "display": "Body Weight"}], "text": "Body Weight"},
  "effectiveDateTime": "2026-03-04T10:20:30+00:00", "accession": 12345678901234567890123,
  "valueQuantity": {"value": 71.50, "unit": "kg", "system": "http://unitsofmeasure.org", "code": "kg"},
  "note": [{"text": "the neighbor has reported this"}]}"""
DOCUMENT = {
    "resourceType": "DocumentReference",
    "content": [{"attachment": {"contentType": "text/plain; charset=utf-8", "data": base64.b64encode(NOTE).decode()}}],
}


@pytest.fixture(scope="module")
def office(tmp_path_factory):
    with Office(tmp_path_factory.mktemp("archive")) as office:
        yield office


def prepare(office, person):
    dana = office.sign_in("dana")
    dana.open_person(person)
    dana.press("Respond to an access request")
    dana.submit("Prepare the export", {"Your reference for the request": "SAR 17"})
    dana.see("Choose what the person may see")
    return dana


def lines_of(archive, kind):
    lines = map(json.loads, (archive / "data.jsonl").read_text().splitlines())
    return [line for line in lines if line["type"] == kind]


def text_of(archive):
    return "".join(path.read_text(errors="replace") for path in archive.rglob("*") if path.is_file())


def test_the_archive_has_a_readable_summary_the_documents_and_the_exact_data(office, tmp_path):
    office.admit("cai")
    scan = tmp_path / "scan.pdf"
    scan.write_bytes(os.urandom(2_500_000))
    office.cluster.run("app", f"blob put person/cai/scan --file {scan} --media-type application/pdf")
    for status in ("preliminary", "final"):
        office.put("person/cai/fhir/1", OBSERVATION % status)
    for key in ("2", "3"):
        office.put(f"person/cai/fhir/{key}", json.dumps(DOCUMENT))
    dana = prepare(office, "cai")
    dana.see(r"The export is complete.*6 current records, and 8 versions")
    dana.press("Choose everything")
    archive = dana.unpack_archive("access-request-SAR-17.zip")

    assert {path.name: path.read_bytes() for path in (archive / "documents").iterdir()} == {
        "document-1.txt": NOTE,
        "document-2.pdf": scan.read_bytes(),
    }
    observations = [line["json"] for line in lines_of(archive, "record") if line["record_type"] == "Observation"]
    assert observations == [json.loads(OBSERVATION % status) for status in ("final", "preliminary")]
    assert '"value":71.50' in (archive / "data.jsonl").read_text()
    assert {
        (entry["user"], entry["purpose"], entry["outcome"]) for entry in office.entries("cai", "subject.export")
    } == {(DANA, "SAR 17", "admitted")}

    dana.get((archive / "summary.html").as_uri())
    dana.see(r"retained until.*Contents.*Document reference: 2 records\s+Observation: 1 record.*Documents: 2 files")
    dana.see(r"Status\s+final\s+Code\s+Body Weight\s+Effective\s+2026-03-04 10:20:30 UTC.*Value\s+71\.50 kg")
    dana.see(r"Only its differences are shown\.\s+Status\s+preliminary\s+person/cai/fhir/1")
    dana.see(r"Current version.*penicillin.*none.*dr-jones \(claimed\)\s+ward-round\s+Read\s+1")
    assert "{" not in dana.text() and DOCUMENT["content"][0]["attachment"]["data"] not in dana.text()
    assert "Withheld" not in dana.text()
    dana.check_accessibility()


def test_the_archive_has_only_what_the_officer_has_listed(office):
    office.admit("dev")
    office.put("person/dev/fhir/1", OBSERVATION % "final")
    office.put("person/dev/safeguarding/1", "an allegation", "inspector-lee", "enquiry-12")
    office.cluster.run("root", "hold place person/dev/ --case inquest-4 --reason coroner")
    dana = prepare(office, "dev")
    nothing = dana.unpack_archive("access-request-SAR-17.zip")
    assert lines_of(nothing, "record") == [] and "penicillin" not in text_of(nothing)
    assert "dana" not in text_of(nothing) and "Withheld: 4 records" in text_of(nothing)

    dana.press("Choose everything")
    dana.toggle("Safeguarding")
    dana.press("Fields of Observation")
    dana.toggle("Note")
    dana.check_accessibility()
    archive = dana.unpack_archive("access-request-SAR-17.zip")
    text = text_of(archive)
    assert "Body Weight" in text and "dr-jones" in text and "Withheld: 1 field" in text
    secrets = ("neighbor", "allegation", "safeguarding", "inspector-lee", "enquiry-12", "inquest-4", "coroner", "127.")
    assert [secret for secret in secrets if secret in text.lower()] == []
    assert {field for line in lines_of(archive, "access") for field in line} == {
        *("type", "time", "account", "on_behalf_of", "end_user_verified", "purpose", "request", "keys")
    }


def archive_without(office, person, *labels):
    """Returns the browser, and the archive with everything but the checkboxes of the labels."""
    dana = prepare(office, person)
    dana.press("Choose everything")
    for label in labels:
        dana.press(label) if label.startswith("Fields of") else dana.toggle(label)
    return dana, dana.unpack_archive("access-request-SAR-17.zip")


def mentions(browser):
    """Maps each withheld topic that the archive still has to its source, and to the files that have it."""
    return {topic: (source, re.split(r",?\s+", paths)) for topic, source, paths in browser.rows("Remaining topics")}


def removals(browser):
    return {(kind, what): keys.split(", ") for kind, what, _, keys in browser.rows("Also withheld")}


def put_all(office, person, values):
    for key, value in values.items():
        if not isinstance(value, bytes):
            value = (value if isinstance(value, str) else json.dumps(value)).encode()
        office.cluster.call(None, "kv/put", client="app", key=f"person/{person}/{key}".encode(), value=value)


def binary(media_type, contents):
    return {"resourceType": "Binary", "contentType": media_type, "data": base64.b64encode(contents).decode()}


def test_each_reader_of_an_included_record_is_listed_and_reveals_no_other(office):
    cluster = office.cluster
    for key in "fhir/Observation/1", "fhir/Flag/1":
        office.put(f"person/eve/{key}", json.dumps({"resourceType": key.split("/")[1]}))
    for reader, prefix in ("clerk-1", "fhir/Obs"), ("clerk-2", "fhir/"), ("inspector-lee", "fhir/Flag/"):
        cluster.run("app", f"get person/eve/{prefix} --prefix --on-behalf-of {reader} --purpose chart")
    cluster.call(
        None,
        "kv/txn",
        client="app",
        headers={"on-behalf-of": "clerk-3", "purpose": "referral"},
        compare=[{"key": b"person/eve/fhir/Observation/1", "target": "VERSION", "result": "GREATER"}],
        success=[{"request_put": {"key": b"person/eve/fhir/Flag/1", "value": b'{"resourceType": "Flag"}'}}],
    )
    office.put("person/eve/letter/bloggs", "another person's letter", "clerk-4", "oncology")
    cluster.run("app", "del person/eve/letter/bloggs")
    cluster.run("root", "purge person/eve/letter/bloggs --reason misfiled")

    _, archive = archive_without(office, "eve", "Flag")
    accesses = {line.get("on_behalf_of"): line for line in lines_of(archive, "access")}
    assert [accesses[f"clerk-{number}"].get("purpose") for number in (1, 2, 3)] == ["chart", "chart", None]
    assert accesses["clerk-3"]["request"] == "Check"
    assert not re.findall("Flag|inspector-lee|referral|bloggs|oncology", text_of(archive))


def test_a_copy_of_something_withheld_is_withheld_or_pointed_out(office, tmp_path):
    diagnosis = {"coding": [{"system": "http://snomed.info/sct", "display": "Epilepsy"}]}
    narrative = {"id": "n1", "status": "generated", "div": "<div>the neighbor has reported this</div>"}
    for key, value in {
        "1": DOCUMENT,
        "2": {"resourceType": "DiagnosticReport", "presentedForm": [DOCUMENT["content"][0]["attachment"]]},
        "3": {"resourceType": "Condition", "code": diagnosis, "severity": "grave"},
        "4": {"resourceType": "Encounter", "reasonCode": [diagnosis]},
        "5": {"resourceType": "Bundle", "entry": [{"resource": {"resourceType": "Condition", "severity": "grave"}}]},
        "6": {**json.loads(OBSERVATION % "final"), "text": narrative},
    }.items():
        office.put(f"person/fay/fhir/{key}", json.dumps(value))
    for value in "\ufeff" + OBSERVATION % "final", OBSERVATION % "truncated" + ",", OBSERVATION % "amended":
        office.put("person/fay/fhir/7", value)
    office.put("person/fay/results/1", json.dumps([{"resourceType": "Condition", "severity": "grave"}]))
    (tmp_path / "note").write_bytes(NOTE)
    office.cluster.run("app", f"blob put person/fay/letter/1 --file {tmp_path / 'note'}")
    dana, archive = archive_without(office, "fay", "Document reference", "Condition", "Fields of Observation", "Note")
    assert mentions(dana)["Epilepsy"] == ("Condition", ["summary.html", "data.jsonl"])
    assert removals(dana) == {
        ("Diagnostic report", "A document"): ["fhir/2"],
        ("Letter", "A document"): ["letter/1"],
        ("Observation", "The contents"): ["fhir/7"],
        ("Observation", "The narrative"): ["fhir/6"],
        ("Results", "The contents"): ["results/1"],
    }
    assert not (archive / "documents").exists() and not re.findall("neighbor|grave", text_of(archive))


def test_the_summary_changes_no_meaning(office):
    markup = "<div>Troponin &lt;5, load 10<sup>5</sup><script>document.write('ran')</script></div>"
    question = {"text": "Cancer"}
    for key, value in {
        "lab/1": {"result": {"code": "potassium", "value": 5.9, "unit": "mmol/L"}, "allergies": None, "HER2-": True},
        "message/1": {"body": {"contentType": "text/plain", "data": "negative"}},
        "fhir/1": {"resourceType": "DiagnosticReport", "text": {"status": "additional", "div": markup}},
        "fhir/2": {"resourceType": "Basic", "item": [{"text": "Mother", "item": [question]}, question]},
        "fhir/3": {
            "resourceType": "Claim",
            "about": {"reference": "urn:uuid:o1"},
            "valueString": "a",
            "valueCode": "b",
        },
    }.items():
        office.put(f"person/gus/{key}", json.dumps(value))
    office.put("person/gus/fhir/4", OBSERVATION % "final")
    dana, archive = archive_without(office, "gus")
    dana.get((archive / "summary.html").as_uri())
    dana.see(r"Observation: 1 record.*Claim: 1 record\s+Documents")
    dana.see(r"potassium.*Allergies\s+\(No value\)\s+HER2-\s+Yes.*negative")
    dana.see(r"About\s+2026-03-04: Body Weight\s+Value \(valueString\)\s+a\s+Value \(valueCode\)\s+b")
    dana.see(r"Mother\W*Item\W*\(\W*Text\W*Cancer\s*\)")
    dana.get((archive / "documents/document-1.html").as_uri())
    dana.switch_to.frame(0)
    assert dana.find_element(
        "tag name", "div"
    ).text == "Troponin <5, load 105<script>document.write('ran')</script>" and dana.find_element("tag name", "sup")


def test_the_check_finds_withheld_topics_in_every_text_and_counts_the_other_files(office):
    diagnosis = {"coding": [{"code": "13445001", "display": "Ménière's disease (disorder)"}]}
    put_all(
        office,
        "hal",
        {
            "fhir/1": {"resourceType": "Condition", "code": diagnosis},
            "fhir/2": {"resourceType": "Patient", "birthDate": "1974-12-25", "telecom": [{"value": "0113 496 0000"}]},
            "fhir/3": binary("text/plain", "Born on 1974-12-25.\nHistory of MÉNIÈRE'S\ndisease.".encode("latin1")),
            "fhir/4": binary("Text/HTML", b"<p>M&eacute;ni&#232;re's <b>disease</b></p>"),
            "fhir/5": binary("text/plain", "Call 0113-496-0000".encode("utf-16")),
            "fhir/6": binary("Application/PDF", b"%PDF-1.7"),
            "fhir/7": binary("image/gif", b"GIF89a\0\0"),
            "fhir/8": {"resourceType": "Claim", "diagnosis": {"coding": [{"code": "13445001"}]}},
        },
    )
    dana, _ = archive_without(office, "hal", "Condition", "Fields of Patient", "Birth date", "Telecom")
    dana.press("1 more", "Ménière")
    dana.see("document-2.txt")
    first, second, third = (f"documents/document-{number}.txt" for number in (1, 2, 3))
    assert mentions(dana) == {
        "Ménière's disease (disorder)": ("Condition", ["summary.html", "data.jsonl", first, "1", "more", second]),
        "1974-12-25": ("Patient: Birth date", [first]),
        "0113 496 0000": ("Patient: Telecom", [third]),
    }
    dana.see(r"2 files could not be searched in full[^\n]*\s+documents/document-4.pdf, documents/document-5.gif")
    dana.check_accessibility()


def test_each_resource_within_a_record_is_chosen_by_its_own_type(office):
    informant = {"resourceType": "RelatedPerson", "name": [{"family": "Informant"}]}
    weight = {"resourceType": "Observation", "code": {"text": "Weight"}}
    patient = {"resourceType": "Patient", "gender": "female"}
    birth = {"birthDate": "1974-12-25", "_birthDate": {"extension": [{"valueDateTime": "1974-12-25T14:35:45Z"}]}}
    narrative = {"status": "generated", "div": "<div>Born at Christmas</div>"}
    entries = [
        {"resource": {**patient, **birth, "text": narrative}},
        {"resource": {**weight, "contained": [informant]}},
        {"fullUrl": "RelatedPerson/1", "resource": informant},
    ]
    put_all(
        office,
        "ida",
        {
            "fhir/1": {"resourceType": "Bundle", "entry": entries},
            "fhir/2": {"resourceType": "Claim", "contained": [weight]},
            "inbox/1": {"from": "lab", "body": informant},
        },
    )
    put_all(office, "ida", {"inbox/1": {"from": "lab", "body": "canceled"}})
    dana, archive = archive_without(office, "ida", "Related person", "Claim", "Fields of Patient", "Birth date")
    assert [(line["json"], line["withheld_resources"]) for line in lines_of(archive, "record")] == [
        ({"resourceType": "Bundle", "entry": [{"resource": patient}, {"resource": weight}]}, 2),
        ({"from": "lab", "body": "canceled"}, 0),
        ({"from": "lab"}, 1),
    ]
    assert removals(dana) == {("Patient", "The narrative"): ["fhir/1"], ("Observation", "The record"): ["fhir/2"]}
    dana.toggle("Observation")
    assert not dana.offers("Download the archive")
    dana.get((archive / "summary.html").as_uri())
    dana.see(r"Patient: 1 record\s+Bundle: 1 record\s+Inbox: 1 record\s+Observation: 1 record")
    dana.see(r"Withheld: 1 record within it\.\s+Body\s+\(Withheld, or not recorded\)")


def test_a_type_covers_the_records_whose_keys_name_it(office):
    put_all(
        office,
        "jo",
        {
            "fhir/Condition/1": {"resourceType": "Condition"},
            "fhir/Condition/2": '<Condition><code><text value="secret"/></code></Condition>',
            "fhir/Condition/3": "secret café".encode("latin1"),
            "fhir/Observation/1": {"resourceType": "Observation", "valueString": "tall"},
            "safeguarding/1": "an allegation",
            "safeguarding/2": {"resourceType": "Observation", "valueString": "secret"},
        },
    )
    dana, archive = archive_without(office, "jo", "Condition", "Safeguarding")
    dana.see(r"Condition \(3 records\).*Observation \(2 records\)\s+fhir/Observation/, safeguarding/")
    assert [line["key"] for line in lines_of(archive, "record")] == ["person/jo/fhir/Observation/1"]
    assert removals(dana) == {("Observation", "The record"): ["safeguarding/2"]}


def test_the_summary_shows_every_value_of_the_data_file(office):
    signature = base64.b64encode(b"signature" * 20).decode()
    resource = {
        "resourceType": "Provenance",
        "id": "in-id",
        "meta": {"security": [{"system": "in-system", "code": "in-code", "display": "in-label"}]},
        "text": {"status": "generated", "div": '<div title="in-attribute">in-narrative<!-- in-comment --></div>'},
        "target": [{"reference": "in-reference", "display": "in-display"}],
        "signature": [{"sigFormat": "image/png", "data": signature}],
    }
    values = {
        "in-key": {"resourceType": "Bundle", "entry": [{"fullUrl": "in-url", "resource": resource}]},
        "allergies": '{"allergy": "in-first", "allergy": "in-second"}',
    }
    put_all(office, "kay", values)
    dana, archive = archive_without(office, "kay")
    dana.see("No record or field is withheld")
    dana.get((archive / "summary.html").as_uri())
    text = dana.text()
    assert [value for value in re.findall(r"in-\w+", json.dumps(values)) if value not in text] == []
    assert signature not in text and "documents/document-2.png" in text


def test_the_summary_does_not_guess_a_reference_or_merge_numbers(office):
    request = {"resourceType": "MedicationRequest", "medicationReference": {"reference": "Medication/1"}}
    div = '<div><p>10<sup class="x">5</sup>, <s>1</s>5 mg</p><link rel="preconnect" href="https://a.example"/></div>'
    values = {
        "gp/1": {"resourceType": "Medication", "id": "1", "code": {"text": "Paracetamol"}},
        "gp/2": {**request, "text": {"status": "additional", "div": div}},
        "hospital/1": {"resourceType": "Medication", "id": "1", "code": {"text": "Warfarin"}},
    }
    put_all(office, "ravi", values)
    dana, archive = archive_without(office, "ravi")
    assert "<link" not in (archive / "documents/document-1.html").read_text()
    dana.get((archive / "summary.html").as_uri())
    dana.see(r"10\^5, \[struck out: 1\]5 mg")
    assert dana.text().count("Warfarin") == 2  # a title, and a field
    assert dana.text().count("Paracetamol") == 3  # the request from the same source also names it


def test_the_check_reports_resources_within_texts_and_documents(office):
    condition = json.dumps({"resourceType": "Condition", "code": {"text": "Épilepsie"}}, ensure_ascii=False)
    put_all(office, "sam", {"inbox/1": {"message": condition}, "inbox/2": condition.encode("latin1")})
    dana, _ = archive_without(office, "sam")
    [(kind, paths)] = dana.rows("Records within files")
    assert kind == "Condition" and "data.jsonl" in paths and "document-1" in paths


def test_the_purpose_of_a_request_about_another_person_is_withheld(office):
    puts = [{"request_put": {"key": f"person/{name}/notes".encode(), "value": b"x"}} for name in ("tia", "uma")]
    office.cluster.call(None, "kv/txn", client="app", headers={"purpose": "enquiry-uma"}, success=puts)
    _, archive = archive_without(office, "tia")
    assert lines_of(archive, "access") and "enquiry" not in text_of(archive)


def test_a_reference_resolves_only_within_its_source(office):
    def medication(text, id):
        return {"resourceType": "Medication", "id": id, "code": {"text": text}}

    def request(id):
        return {"resourceType": "MedicationRequest", "medicationReference": {"reference": f"Medication/{id}"}}

    def bundle(host, resource):
        url = f"https://{host}/fhir/{resource['resourceType']}/1"
        return {"resourceType": "Bundle", "type": "collection", "entry": [{"fullUrl": url, "resource": resource}]}

    values = {
        "fhir/gp": bundle("gp.example", request("1")),
        "fhir/hospital": bundle("hospital.example", medication("Warfarin", "1")),
        "gp/MedicationRequest/2": request("2"),
        "hospital/Medication/2": medication("Heparin", "2"),
        "gp/MedicationRequest/3": request("3"),
        "gp/Medication/3": medication("Aspirin", "3"),
    }
    put_all(office, "wes", values)
    dana, archive = archive_without(office, "wes")
    dana.get((archive / "summary.html").as_uri())
    dana.see(r"Medication\W+Aspirin")
    requests = [article.text for article in dana.find_elements("tag name", "article") if "request" in article.text]
    assert len(requests) >= 3 and not re.search("Warfarin|Heparin", "".join(requests))


def test_the_check_reports_resources_in_xml(office):
    xml = '<Bundle xmlns="http://hl7.org/fhir"><entry><resource><Condition></Condition></resource></entry></Bundle>'
    put_all(office, "xia", {"inbox/1": {"message": xml}})
    dana, _ = archive_without(office, "xia")
    assert sorted(kind for kind, _ in dana.rows("Records within files")) == ["Bundle", "Condition"]


def test_the_purpose_of_a_range_beyond_the_person_is_withheld(office):
    put = {"request_put": {"key": b"person/vic/notes", "value": b"x"}}
    read = {"request_range": {"key": b"person/vic/", "range_end": b"person/vid"}}
    for operations in ([put, read], [read]):
        office.cluster.call(None, "kv/txn", client="app", headers={"purpose": "enquiry-vicky"}, success=operations)
    _, archive = archive_without(office, "vic")
    assert {"Read", "Write"} <= {line["request"] for line in lines_of(archive, "access")}
    assert "enquiry" not in text_of(archive)


def test_the_check_reports_xml_that_json_has_escaped(office):
    def message(type):
        return json.dumps({"message": f'<{type} xmlns="http://hl7.org/fhir"></{type}>'})

    numbered = message("Observation").replace("<", r"\u003C").replace(">", r"\u003E").replace(r"\"", r"\u0022")
    for person, type, value in (
        ("yan", "Condition", message("Condition").replace("/", r"\/")),
        ("zia", "Observation", numbered),
    ):
        office.cluster.call(None, "kv/put", client="app", key=f"person/{person}/inbox/1".encode(), value=value.encode())
        dana, _ = archive_without(office, person)
        assert [kind for kind, _ in dana.rows("Records within files")] == [type]
