/* Lets `stele config` raise a connection limit that is reached. */
#ifndef STELE_PROTO_CONFIG_CLIENT_H
#define STELE_PROTO_CONFIG_CLIENT_H

/** A Hello with this software name may use the doctor's reserve of connections. Unlike with STELE_ROLE_ADMIN, a node
 * that is starting still refuses it, so the client waits or tries another node. */
#define STELE_CONFIG_SOFTWARE_NAME "stele-config"

#endif
