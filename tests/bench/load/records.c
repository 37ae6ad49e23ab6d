/* SPDX-License-Identifier: Apache-2.0
 *
 * Generates JSON health records. Field names and codes repeat, and identifiers, times,
 * measurements, and notes vary, so that records compress about as real ones do. Each record is new,
 * because a pool of records would let a backup compress across them.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/bench/load/load.h"

#define PICK(list) ((list)[load_random() % (sizeof(list) / sizeof((list)[0]))])
#define TEXT(text)                                                                                 \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }

/* The longest result of observation(), with a margin. */
#define OBSERVATION_BYTES_MAX 448

#define CODE(code, display, unit)                                                                  \
    TEXT("\"code\":\"" code "\",\"display\":\"" display "\"},\"unit\":\"" unit "\",")
static const struct sr_bytes codes[] = {
    CODE("8867-4", "Heart rate", "/min"),
    CODE("8480-6", "Systolic blood pressure", "mm[Hg]"),
    CODE("8462-4", "Diastolic blood pressure", "mm[Hg]"),
    CODE("8310-5", "Body temperature", "Cel"),
    CODE("29463-7", "Body weight", "kg"),
    CODE("2339-0", "Glucose in blood", "mg/dL"),
    CODE("718-7", "Hemoglobin", "g/dL"),
    CODE("2160-0", "Creatinine in serum", "umol/L"),
    CODE("2093-3", "Total cholesterol", "mmol/L"),
    CODE("59408-5", "Oxygen saturation", "%"),
    CODE("6690-2", "Leukocytes", "10*3/uL"),
    CODE("2823-3", "Potassium in plasma", "meq/L"),
};

static const struct sr_bytes statuses[] = {TEXT("final"), TEXT("final"), TEXT("amended"),
                                           TEXT("preliminary")};

static const char vocabulary[] =
    " patient reports mild severe pain in the left right upper lower chest abdomen knee shoulder"
    " since last week after before exercise meals with without nausea fever cough dizziness fatigue"
    " denies history of diabetes asthma hypertension stable improved worse on current medication"
    " continue increase reduce dose daily twice follow up three months referred to cardiology"
    " measured sitting at rest home clinic repeat test fasting sample normal elevated range no "
    "known"
    " allergies advised diet sleep walking and review results discussed family plan agreed wound"
    " healing well swelling tenderness examination unremarkable started stopped metformin ramipril"
    " ibuprofen inhaler symptoms resolved persistent occasional morning night screening due ";

uint64_t load_random(void)
{
    uint64_t mixed = load_options.seed += UINT64_C(0x9e3779b97f4a7c15); /* SplitMix64 */
    mixed = (mixed ^ mixed >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    mixed = (mixed ^ mixed >> 27) * UINT64_C(0x94d049bb133111eb);
    return mixed ^ mixed >> 31;
}

void load_uuid(uint8_t out[LOAD_UUID_BYTES], uint64_t number)
{
    uint64_t halves[] = {(number + 1) * UINT64_C(0x9e3779b97f4a7c15),
                         (number + 1) * UINT64_C(0xbf58476d1ce4e5b9)};
    for (unsigned i = 0; i < 32; i++) {
        if (i >= 8 && i <= 20 && i % 4 == 0) {
            *out++ = '-';
        }
        *out++ = (uint8_t) "0123456789abcdef"[halves[i / 16] >> (60 - i % 16 * 4) & 15];
    }
}

static uint8_t *append(uint8_t *at, struct sr_bytes text)
{
    memcpy(at, text.data, text.size);
    return at + text.size;
}
#define APPEND(at, text) append(at, (struct sr_bytes)TEXT(text))

/* Copies @pattern, with a random hexadecimal digit for each 'x', and a random digit from 1 to N
 * for each of the letters 'A' (N = 1) to 'I' (N = 9). */
static uint8_t *vary(uint8_t *at, const char *pattern)
{
    uint64_t random = 0;
    for (unsigned i = 0; pattern[i] != 0; i++, random >>= 8) {
        char letter = pattern[i];
        random = i % 8 == 0 ? load_random() : random;
        if (letter == 'x') {
            letter = "0123456789abcdef"[random & 15];
        } else if (letter >= 'A' && letter <= 'I') {
            letter = (char)('1' + ((random & 255) * (unsigned)(letter - 'A' + 1) >> 8));
        }
        *at++ = (uint8_t)letter;
    }
    return at;
}

/* Writes exactly @size bytes of phrases from the vocabulary. */
static uint8_t *note(uint8_t *at, size_t size)
{
    while (size > 0) {
        const char *from = strchr(vocabulary + load_random() % (sizeof(vocabulary) - 48), ' ');
        size_t length = (size_t)(strchr(from + 8, ' ') - from);
        length = length < size ? length : size;
        at = append(at, (struct sr_bytes){(const uint8_t *)from, length});
        size -= length;
    }
    return at;
}

static uint8_t *observation(uint8_t *at)
{
    at = vary(APPEND(at, "{\"id\":\""), "xxxxxxxx-xxxx-4xxx");
    at = append(APPEND(at, "\",\"status\":\""), PICK(statuses));
    at = append(APPEND(at, "\",\"coding\":{\"system\":\"http://loinc.org\","), PICK(codes));
    at = vary(APPEND(at, "\"value\":"), "II.I");
    at = vary(APPEND(at, ",\"effectiveDateTime\":\""), "202E-0I-BGT1I:EI:EIZ");
    at = vary(APPEND(at, "\",\"performer\":{\"reference\":\"Practitioner/"), "IIIII");
    at = note(APPEND(at, "\"},\"note\":\""), load_random() % 96);
    return APPEND(at, "\"},");
}

void load_record(uint8_t *out, size_t size)
{
    uint8_t *end = out + size;
    uint8_t *at = vary(APPEND(out, "{\"id\":\""), "xxxxxxxx-xxxx-4xxx-axxx-xxxxxxxxxxxx");
    at = vary(APPEND(at, "\",\"subject\":\"Patient/"), "IIIIIIII");
    at = vary(APPEND(at, "\",\"date\":\""), "202E-0I-BGT1I:EI:EIZ");
    at = APPEND(at, "\",\"entry\":[");
    while (end - at > OBSERVATION_BYTES_MAX) {
        at = observation(at);
    }
    at = APPEND(at - (at[-1] == ','), "],\"summary\":\"");
    (void)APPEND(note(at, (size_t)(end - at) - 2), "\"}");
}

void load_print_rows(void)
{
    struct sr_buf record = {0};
    uint8_t subject[LOAD_UUID_BYTES + 1] = {0};
    (void)sr_buf_extend(&record, load_options.value_bytes);
    for (uint64_t i = 0; i < load_options.keys; i++) {
        uint64_t number = load_options.first_key + i;
        load_uuid(subject, number / load_options.per_subject);
        load_record(record.data, record.size);
        load_uuid(record.data + LOAD_RECORD_ID_AT, number);
        printf("%s\t%" PRIu64 "\t0\t%.*s\n", (const char *)subject,
               number % load_options.per_subject, (int)record.size, (const char *)record.data);
    }
    sr_buf_close(&record);
}
