/* The readiness protocol of systemd, sd_notify(3). It is one datagram, so it needs no libsystemd. */
#ifndef STELE_HOST_NOTIFY_H
#define STELE_HOST_NOTIFY_H

/** Sends `state`, such as "READY=1", to the socket in NOTIFY_SOCKET, if that is set. It waits for at most five seconds.
 * A failure is reported on standard error. */
void stele_notify(const char *state);

#endif
