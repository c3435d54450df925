// The cluster's ACLs.

import { watch } from './api.js';
import { exact } from './dom.js';
import { route } from './route.js';
import { badge, card, filter, heading, loaded, pager, table } from './widgets.js';

export function aclsPage() {
  const { filter: text, first } = route().parameters;
  const source = watch('api/acls', { filter: text, first }, 10000);
  /** @param {boolean} hasAuthorizer */
  const none = (hasAuthorizer) => {
    if (!hasAuthorizer)
      return 'This node has no authorizer (authorizer.class.name), so every client may do everything.';
    return text || first ? 'No ACL matches.' : 'There are no ACLs yet.';
  };
  return [
    heading('ACLs'),
    card(
      'ACLs',
      [
        loaded(source, ({ acls, authorizer }) =>
          table(
            acls,
            [
              ['Resource', (acl) => acl.resource_type],
              ['Name', (acl) => [exact(acl.name), acl.pattern_type === 'prefixed' && [' ', badge('prefix')]], 'name'],
              ['Principal', (acl) => acl.principal, 'name'],
              [
                'Permission',
                (acl) => (acl.permission === 'allow' ? badge('Allow', 'good') : badge('Deny', 'critical')),
              ],
              ['Operation', (acl) => acl.operation],
              ['Host', (acl) => acl.host, 'mono'],
            ],
            none(authorizer),
          ),
        ),
        pager(source.value),
      ],
      filter('Filter by name or principal'),
    ),
  ];
}
