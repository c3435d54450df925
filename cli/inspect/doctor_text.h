/* The doctor's report for a terminal. */
#ifndef STELE_CLI_DOCTOR_TEXT_H
#define STELE_CLI_DOCTOR_TEXT_H

#include "doctor/report.h"

#include <stdio.h>

enum { STELE_DOCTOR_SHOWN_MAX = 3 };

/** Prints at most STELE_DOCTOR_SHOWN_MAX findings of each rule, unless `shows_all`. Commands are never wrapped. */
void stele_doctor_print(FILE *out, const struct stele_report *report, bool shows_all);

#endif
