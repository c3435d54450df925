// The cluster's SASL users and client quotas.

import { watch } from './api.js';
import { h } from './dom.js';
import * as format from './format.js';
import { route } from './route.js';
import { badge, card, filter, heading, link, loaded, pager, table } from './widgets.js';

/** @import {Credential, Quota} from './types.js' */

/**
 * @param {string | null} name
 * @param {string} kind
 */
function entity(name, kind) {
  return name === null ? h('span.muted', {}, `any ${kind}`) : name || badge(`default ${kind}`);
}

/** @param {number | null} bytes */
function rate(bytes) {
  return bytes === null ? h('span.muted', {}, 'unlimited') : `${format.bytes(bytes)}/s`;
}

/** @param {Credential[]} credentials */
function userTable(credentials) {
  const { filter: text, first } = route().parameters;
  return table(
    credentials,
    [
      ['User', (row) => row.user, 'name'],
      ['Mechanism', (row) => row.mechanism, 'nowrap'],
      ['Iterations', (row) => format.count(row.iterations), 'number'],
      ['Stored in', (row) => (row.source === 'file' ? 'This node’s credentials file' : 'Cluster metadata')],
      ['Rights', (row) => link('ACLs', ['acls'], { filter: `User:${row.user}` })],
    ],
    text || first ? 'No user matches.' : ['There are no users. Create one with ', h('code', {}, 'stele user create')],
  );
}

/** @param {Quota[]} quotas */
function quotaTable(quotas) {
  const { filter: text, quota: first } = route().parameters;
  return table(
    quotas,
    [
      ['User', (row) => entity(row.user, 'user'), 'name'],
      ['Client id', (row) => entity(row.client_id, 'client'), 'name'],
      ['Produce rate', (row) => rate(row.producer_byte_rate), 'number'],
      ['Consume rate', (row) => rate(row.consumer_byte_rate), 'number'],
    ],
    text || first ? 'No quota matches.' : ['There are no quotas. Set one with ', h('code', {}, 'stele quota set')],
  );
}

export function usersPage() {
  const { filter: text, first, quota } = route().parameters;
  const users = watch('api/users', { filter: text, first }, 10000);
  const quotas = watch('api/quotas', { filter: text, first: quota }, 10000);
  return [
    heading('Users and quotas'),
    card(
      'Users',
      [loaded(users, (page) => userTable(page.credentials)), pager(users.value)],
      filter('Filter by user or client id'),
    ),
    card(
      'Quotas',
      [loaded(quotas, (page) => quotaTable(page.quotas)), pager(quotas.value, 'quota')],
      h('span.muted', {}, 'rates on each node'),
    ),
  ];
}
