#include "host/disk/io_errors.h"

#include <stdio.h>
#include <string.h>

void stele_io_errors_log(const struct stele_log_sink *sink, struct stele_disk_faults *faults, const char *verb,
                         const char *path, int number)
{
    enum { PATH_SHOWN = 700 };
    char operation[PATH_SHOWN + 100], buffer[100], cause[STELE_FAILURE_TEXT_BYTES + 100], reason[sizeof(cause) + 150];
    struct stele_io_failure failure;
    const char *name = strerrorname_np(number);
    size_t cut = strlen(path) > PATH_SHOWN ? strlen(path) - PATH_SHOWN : 0;
    stele_io_failure_find(path, number, &failure);
    if (faults != NULL)
        stele_disk_faults_note(faults, path, &failure);
    (void)stele_io_failure_text(&failure, cause);
    (void)snprintf(operation, sizeof(operation), "%s %s%s", verb, cut > 0 ? "..." : "", path + cut);
    (void)snprintf(reason, sizeof(reason), "%s (%s)%s%s", strerror_r(number, buffer, sizeof(buffer)),
                   name != NULL ? name : "unknown errno", cause[0] != 0 ? ": " : "", cause);
    stele_log_sink_event(sink, &(struct stele_trace_event){
                                   .kind = STELE_TRACE_SYSTEM_CALL_FAILED, .subject = operation, .text = reason});
}
