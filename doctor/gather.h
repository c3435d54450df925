/* Collects the doctor's facts from all nodes at once, over an env and a net. It changes nothing in the cluster.
 *
 *  1. Explore: query the bootstrap addresses, and each advertised address as soon as a response names it.
 *  2. Look again, if something failed: by now an election may have ended, and the quorum's leader has noticed which
 *     nodes stopped fetching. That tells a dead node from one that only the doctor cannot reach.
 *  3. Read the topics, groups, transactions and mirrors, and the leader's view through another node if the leader did
 * not respond.
 *  4. Confirm: ask the leaders of blocked partitions again, because a transaction may have ended since step 1. If a
 *     mirror lags or waits, ask its leaders again a second later, to see whether that passes.
 *
 * It ends after at most 4 times `timeout_ms`, plus 2 seconds. */
#ifndef STELE_DOCTOR_GATHER_H
#define STELE_DOCTOR_GATHER_H

#include "base/env.h"
#include "base/net.h"
#include "doctor/facts.h"

/** Further addresses are not tried, and further groups are not described. The report lists them as not checked. */
enum { STELE_DOCTOR_ENDPOINTS_MAX = 256, STELE_DOCTOR_OFFSETS_MAX = 500000 };

struct stele_doctor_gather;
struct stele_credentials;

/** Starts to connect. `credentials` is borrowed; NULL: no SASL.
 * `bootstrap` is "HOST:PORT[,HOST:PORT...]", and is copied. `timeout_ms` is the wait for one
 * response. Errors: INVALID_ARGUMENT (`bootstrap` is no such list, or too long), NO_MEMORY. */
STELE_MUST_CHECK enum stele_err stele_doctor_gather_new(struct stele_env *env, struct stele_net *net,
                                                        const struct stele_credentials *credentials,
                                                        const char *bootstrap, int64_t timeout_ms,
                                                        struct stele_doctor_gather **out_gather);
/** Call it after the net has run its handlers, and at the time that it returned last (monotonic ms). Returns INT64_MAX
 * when the gathering has ended. */
int64_t stele_doctor_gather_tick(struct stele_doctor_gather *gather);
/** After the end. The facts live until free. NULL: memory ran out. */
const struct stele_doctor_facts *stele_doctor_gather_facts(const struct stele_doctor_gather *gather);
/** At any time outside the net's handlers; closes the connections. NULL is fine. */
void stele_doctor_gather_free(struct stele_doctor_gather *gather);

#endif
