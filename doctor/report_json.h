/* A report as JSON, in the format that docs/doctor.md describes. */
#ifndef STELE_DOCTOR_REPORT_JSON_H
#define STELE_DOCTOR_REPORT_JSON_H

#include "doctor/report.h"

#include <cjson/cJSON.h>

/** The caller frees it with cJSON_Delete. NULL: out of memory. */
STELE_MUST_CHECK cJSON *stele_report_json(const struct stele_report *report);

#endif
