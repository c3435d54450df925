/* Connection profiles: files of client properties, in the syntax of Java properties. A Java client's
 * sasl.jaas.config becomes libstele's properties; for other clients' properties see foreign_properties.h. */
#ifndef STELE_CLI_PROFILE_H
#define STELE_CLI_PROFILE_H

#include "cli/common/cmd.h"

/** Reads the profile that --profile or else STELE_PROFILE names, if any, into cli->properties. Its bootstrap.servers
 * applies unless -b was given. Call it once per process, before the -X properties are added. Returns the exit code;
 * errors are on stderr and never show a value. */
int stele_cli_read_profile(struct stele_cli *cli);
/** The properties for a schema registry, of the profile and of -X. libstele does not have them. */
struct stele_registry_properties *stele_cli_registry_properties(void);

#endif
