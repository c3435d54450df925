// The list of groups, and one group with its lag, members and rebalances.

import { watch } from './api.js';
import { exact, h } from './dom.js';
import * as format from './format.js';
import { route } from './route.js';
import {
  PAGE_ROWS,
  badge,
  card,
  choice,
  filter,
  heading,
  link,
  loaded,
  meter,
  pager,
  table,
  tiles,
} from './widgets.js';

/** @import {Group, GroupListing, Responses} from './types.js' */

/** @param {string} state of a group or a member */
function stateBadge(state) {
  return badge(state, /^stable$/i.test(state) ? 'good' : state === 'Empty' ? '' : 'warning');
}

/**
 * A cell with a row's lag, and a bar that compares it with the largest on the page.
 * @param {{lag_records: number | null}[]} rows
 */
function lagCell(rows) {
  const largest = Math.max(1, ...rows.map((row) => row.lag_records ?? 0));
  return (/** @type {typeof rows[0]} */ row) => [
    format.count(row.lag_records),
    meter((row.lag_records ?? 0) / largest),
  ];
}

/**
 * @param {GroupListing[]} groups
 * @param {import('./dom.js').Child} none
 */
export function groupTable(groups, none) {
  return table(
    groups,
    [
      ['Group', (group) => [link(group.name, ['groups', group.name]), group.type && [' ', badge('share')]], 'name'],
      ['State', (group) => stateBadge(group.state)],
      ['Members', (group) => format.count(group.members), 'number'],
      ['Partitions', (group) => format.count(group.offsets), 'number'],
      ['Lag (records)', lagCell(groups), 'number'],
      ['Lag (time)', (group) => format.seconds(group.lag_seconds), 'number'],
      ['Coordinator', (group) => group.coordinator !== null && `Node ${group.coordinator}`],
    ],
    none,
    (group) => group.name,
  );
}

export function groupsPage() {
  const { filter: text, first } = route().parameters;
  const source = watch('api/groups', { filter: text, first }, 3000);
  const none =
    text || first
      ? 'No group matches.'
      : ['There are no consumer groups yet. Start one with ', h('code', {}, 'stele consume orders --group billing')];
  return [
    heading('Consumer groups'),
    card(
      'Groups',
      [loaded(source, ({ groups }) => groupTable(groups, none)), pager(source.value)],
      filter('Filter groups'),
    ),
  ];
}

/** @param {Group} group */
function partitionTable({ partitions }) {
  const { filter: text, first, state } = route().parameters;
  return table(
    partitions,
    [
      ['Partition', (row) => link(`${row.topic}-${row.partition}`, ['topics', row.topic, row.partition])],
      [
        'Committed offset',
        (row) =>
          row.offset === null
            ? 'none'
            : link(format.count(row.offset), ['topics', row.topic, row.partition, 'records'], { offset: row.offset }),
        'number',
      ],
      ['High watermark', (row) => format.count(row.high_watermark), 'number'],
      ['Lag (records)', lagCell(partitions), 'number'],
      ['Lag (time)', (row) => format.seconds(row.lag_seconds), 'number'],
      ['Owner', (row) => row.owner && [exact(row.client_id), ' ', h('span.muted.mono', {}, exact(row.owner))], 'name'],
    ],
    text || first || state ? 'No partition matches.' : 'The group has no offsets.',
    (row) => `${row.topic}-${row.partition}`,
  );
}

/** @param {Group['partitions'][0]} row of a share group */
function obstacleCell(row) {
  const offset = row.blocking_offset ?? null;
  return [
    offset !== null &&
      h(
        'div',
        {},
        link(`Offset ${format.count(offset)}`, ['topics', row.topic, row.partition, 'records'], { offset }),
        `: delivery ${row.blocking_deliveries}, unfinished for ${format.duration(row.blocking_ms ?? null)}, `,
        'held by ',
        exact(row.blocking_member ?? 'no member'),
      ),
    row.dead_letter_error && h('div', {}, `Cannot write dead letters: ${row.dead_letter_error}`),
  ];
}

/** @param {Group} group a share group */
function windowTable({ partitions }) {
  const { filter: text, first, state } = route().parameters;
  return table(
    partitions,
    [
      ['Partition', (row) => link(`${row.topic}-${row.partition}`, ['topics', row.topic, row.partition])],
      ['Start offset', (row) => format.count(row.offset), 'number'],
      ['Backlog', lagCell(partitions), 'number'],
      ['Lag (time)', (row) => format.seconds(row.lag_seconds), 'number'],
      ['In flight', (row) => format.count(row.in_flight ?? null), 'number'],
      ['Retrying', (row) => format.count(row.retrying ?? null), 'number'],
      ['Failed', (row) => format.count(row.failed ?? null), 'number'],
      ['Dead letters', (row) => format.count(row.dead_letters ?? null), 'number'],
      ['Blocked by', obstacleCell, 'name'],
    ],
    text || first || state ? 'No partition matches.' : 'The group has read no partition.',
    (row) => `${row.topic}-${row.partition}`,
  );
}

/** @param {Group} group */
function consumerTiles(group) {
  return [
    { label: 'Lag (records)', value: format.count(group.lag_records) },
    { label: 'Lag (time)', value: format.seconds(group.lag_seconds) },
    { label: 'Members', value: format.count(group.members.length) },
    { label: group.classic_protocol_type ? 'Generation' : 'Group epoch', value: format.count(group.group_epoch) },
    { label: 'Assignor', value: group.assignor ?? 'none' },
    { label: 'Coordinator', value: `Node ${group.coordinator}` },
  ];
}

/** @param {Group} group a share group */
function shareTiles(group) {
  return [
    { label: 'Backlog', value: format.count(group.lag_records) },
    { label: 'In flight', value: format.count(group.in_flight ?? null) },
    { label: 'Retrying', value: format.count(group.retrying ?? null) },
    { label: 'Dead letters', value: format.count(group.dead_letters ?? null) },
    { label: 'Members', value: format.count(group.members.length) },
    { label: 'Coordinator', value: `Node ${group.coordinator}` },
  ];
}

/** @param {Group} group */
function memberTable({ members }) {
  const first = Number(route().parameters.member) || 0;
  return [
    table(
      members.slice(first, first + PAGE_ROWS),
      [
        [
          'Client',
          (member) => [exact(member.client_id), member.instance_id && [' ', badge(member.instance_id)]],
          'name',
        ],
        ['Member', (member) => member.member_id, 'mono.name'],
        ['Host', (member) => member.host, 'mono'],
        ['State', (member) => stateBadge(member.state)],
        [
          'Assignment',
          (member) =>
            member.assignment.map(({ topic, partitions }) =>
              h('div.clip', {}, `${topic}: ${format.ranges(partitions)}`),
            ),
        ],
      ],
      'The group has no members.',
      (member) => member.member_id,
    ),
    pager({ first, total: members.length }, 'member'),
  ];
}

/** @param {Responses['api/group']} page */
function groupView(page) {
  const [group] = page.groups;
  return [
    tiles(group.type ? shareTiles(group) : consumerTiles(group)),
    card(
      'Offsets',
      [group.type ? windowTable(group) : partitionTable(group), pager(page)],
      choice('state', { All: '', 'With lag': 'lagging' }),
      filter('Filter partitions'),
    ),
    card('Members', memberTable(group)),
    card(
      'Rebalance history',
      table(
        page.rebalances.toReversed(),
        [
          ['Time (UTC)', (rebalance) => format.time(rebalance.time), 'nowrap'],
          ['Epoch', (rebalance) => format.count(rebalance.group_epoch), 'number'],
          ['Cause', (rebalance) => rebalance.cause],
          ['Detail', (rebalance) => rebalance.detail, 'name'],
          ['Members', (rebalance) => format.count(rebalance.members), 'number'],
          ['Duration', (rebalance) => format.duration(rebalance.duration_ms), 'number'],
        ],
        'No rebalance is recorded.',
      ),
    ),
  ];
}

/** @param {string} name */
export function groupPage(name) {
  const { filter: text, first, state } = route().parameters;
  const source = watch('api/group', { group: name, filter: text, first, state }, 2000);
  const group = source.value?.groups[0];
  return [
    heading(
      name,
      link('Groups', ['groups']),
      group && stateBadge(group.state),
      group?.type && badge('share group'),
      group?.classic_protocol_type && badge('classic protocol'),
    ),
    loaded(source, groupView),
  ];
}
