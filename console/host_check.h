/* Checks the Host header of a console request. Pure.
 *
 * Without the check, a web page could point its own DNS name at this node, and then read the console as part of its own
 * origin (DNS rebinding). An IP address and localhost cannot be rebound. */
#ifndef STELE_CONSOLE_HOST_CHECK_H
#define STELE_CONSOLE_HOST_CHECK_H

#include <stdbool.h>
#include <stddef.h>

/** Whether the `count` bytes of HOST or HOST:PORT name an IP address, localhost, or one of the comma-separated `names`.
 * Case does not matter, and neither does the port, which a container or a tunnel may change. */
bool stele_console_host_is_allowed(const char *header, size_t count, const char *names);

#endif
