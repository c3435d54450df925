/* The rules for share groups, which are part of the check of groups. */
#ifndef STELE_DOCTOR_CHECK_SHARES_H
#define STELE_DOCTOR_CHECK_SHARES_H

#include "doctor/rules.h"
#include "verdict/letters.h"

/** `group` has a description. */
void stele_check_share_group(struct stele_survey *survey, const struct stele_doctor_group *group,
                             const struct stele_group_tally *tally);

#endif
