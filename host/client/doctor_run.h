/* Runs the doctor on an event loop of its own, on the calling thread. */
#ifndef STELE_HOST_DOCTOR_RUN_H
#define STELE_HOST_DOCTOR_RUN_H

#include "doctor/report.h"
#include "host/tls/tls.h"
#include "proto/sasl_client.h"

#include <stdatomic.h>

struct stele_doctor_options {
    struct stele_mem *mem;
    const char *bootstrap;
    struct stele_tls *tls;                       /* NULL: plaintext */
    const struct stele_credentials *credentials; /* NULL: no SASL */
    const char *command_bootstrap;               /* for -b in the report's commands; NULL: none */
    int64_t timeout_ms;                          /* for one response (doctor/gather.h) */
    const atomic_bool *is_stopped;               /* another thread may set it to end the run; may be NULL */
};

/** On success the caller calls stele_report_deinit. Errors: INVALID_ARGUMENT (`bootstrap`), NO_MEMORY (also for a lack
 * of descriptors), CLOSED (it was stopped). */
STELE_MUST_CHECK enum stele_err stele_doctor_run(const struct stele_doctor_options *options,
                                                 struct stele_report *out_report);

#endif
