/* How a node without an authorizer begins its refusal of DescribeAcls if ACLs are stored. The doctor looks for it. */
#ifndef STELE_PROTO_ACLS_OFF_H
#define STELE_PROTO_ACLS_OFF_H

#define STELE_ACLS_STORED_BUT_OFF "ACLs are off, although some are stored"

#endif
