// One topic: its heading, and the pages of its groups and its settings.

import { watch } from './api.js';
import { h } from './dom.js';
import * as format from './format.js';
import { groupsCard } from './groups.js';
import { href, route } from './route.js';
import { quoted, stele } from './shell.js';
import { badge, card, choice, commands, filter, heading, link, loaded, notice, table, tiles } from './widgets.js';

/** @import {Setting} from './types.js' */

const VIEWS = { '': 'Records', search: 'Search', partitions: 'Partitions', groups: 'Groups', settings: 'Settings' };
/** @type {Record<string, string>} */
const ORIGINS = { topic: 'This topic', node: 'The node', cluster: 'The cluster', start: 'Node configuration' };

/** @param {string} topic */
export function topicHeading(topic) {
  const shown = route().path[2] ?? '';
  const tabs = Object.entries(VIEWS).map(([view, title]) =>
    h('a', { href: href(['topics', topic, view].filter(Boolean)), 'aria-current': view === shown && 'page' }, title),
  );
  return heading(topic, link('Topics', ['topics']), h('span.choice.end', {}, tabs));
}

/**
 * A duration or a size in its unit; nothing for other settings.
 * @param {Setting} setting
 */
function readable({ name, value }) {
  const number = Number(value ?? NaN);
  if (!/\.(ms|bytes)$/.test(name) || Number.isNaN(number)) return null;
  if (number === -2 && name.includes('local.retention.')) return 'as retention';
  if (number < 0 || number > Number.MAX_SAFE_INTEGER) return 'unlimited';
  return name.endsWith('.ms') ? format.duration(number) : format.bytes(number);
}

/**
 * The settings that decide how long records stay and how safe they are. A user who may not read them sees none.
 * @param {string} topic
 */
export function topicSummary(topic) {
  const settings = watch('api/settings', { topic }, 10000).value?.settings;
  if (!settings) return null;
  /** @param {string} name */
  const shown = (name) => {
    const setting = settings.find((other) => other.name === name);
    return setting ? (readable(setting) ?? setting.value) : null;
  };
  const deletes = shown('cleanup.policy')?.includes('delete');
  const target = href(['topics', topic, 'settings']);
  return tiles([
    { label: 'Cleanup policy', value: shown('cleanup.policy') || 'none', href: target },
    { label: 'Retention time', value: deletes ? shown('retention.ms') : 'not applied', href: target },
    { label: 'Retention size per partition', value: deletes ? shown('retention.bytes') : 'not applied', href: target },
    ...(shown('remote.storage.enable') === 'true'
      ? [{ label: 'Local retention time', value: shown('local.retention.ms'), href: target }]
      : []),
    { label: 'Minimum ISR', value: shown('min.insync.replicas'), href: target },
    { label: 'Largest batch', value: shown('max.message.bytes'), href: target },
  ]);
}

/** @param {string} topic */
export function topicSettingsPage(topic) {
  const { filter: text = '', changed } = route().parameters;
  /** @param {Setting} setting */
  const isShown = ({ name, origin }) => name.includes(text.toLowerCase()) && (!changed || origin !== 'default');
  /** @param {Setting} setting */
  const source = ({ origin }) =>
    origin === 'default' ? h('span.muted', {}, 'Default') : badge(ORIGINS[origin] ?? origin, 'info');
  return [
    topicHeading(topic),
    card(
      'Effective settings',
      loaded(watch('api/settings', { topic }, 10000), ({ settings }) => [
        commands({
          'Change a setting': stele(`config set --topic=${quoted(topic)} NAME=VALUE`),
          'Add partitions, which maps keys to other ones': stele('topic alter --partitions=COUNT', topic),
        }),
        table(
          settings.filter(isShown).sort((a, b) => a.name.localeCompare(b.name)),
          [
            ['Setting', (setting) => setting.name, 'mono.nowrap'],
            ['Value', (setting) => setting.value, 'mono.name.setting'],
            ['In units', readable, 'nowrap'],
            ['Set by', source, 'nowrap'],
            ['Description', (setting) => [setting.doc, setting.warning && notice('warning', setting.warning)], 'muted'],
          ],
          'No setting matches.',
          (setting) => setting.name,
        ),
      ]),
      choice('changed', { All: '', Changed: '1' }),
      filter('Filter settings'),
    ),
  ];
}

/** @param {string} topic */
export function topicGroupsPage(topic) {
  return [topicHeading(topic), groupsCard('No group has offsets or assigned partitions in this topic.', topic)];
}
