// The parts that pages are made of.

import { exact, h } from './dom.js';
import * as format from './format.js';
import { href, hrefWith, route } from './route.js';

/** @import {Child, Children} from './dom.js' */
/** @import {Page, Source} from './types.js' */
/** @typedef {'good' | 'warning' | 'critical' | 'info' | ''} Tone */

/**
 * The heading, the cell, and classes such as "number".
 * @template Row
 * @typedef {[string | Element, (row: Row) => Child, string?]} Column
 */

export const PAGE_ROWS = 50;
const REASONS_MAX = 3;
const GAPS_MAX = 200;

/**
 * @param {Child} text
 * @param {Tone} tone
 */
export function badge(text, tone = '') {
  return h(`span.badge.${tone}`, {}, exact(text));
}

/**
 * @param {Child} text
 * @param {Parameters<typeof href>} target
 */
export function link(text, ...target) {
  return h('a', { href: href(...target) }, exact(text));
}

/**
 * @param {Child} title
 * @param {Child} path links to the pages above
 * @param {Children} extras
 */
export function heading(title, path = null, ...extras) {
  return h(
    'div.heading',
    {},
    path && h('nav.path', { 'aria-label': 'Breadcrumb' }, path),
    h('h1', {}, exact(title)),
    extras,
  );
}

/**
 * @param {string} title
 * @param {Child} body
 * @param {Children} tools
 */
export function card(title, body, ...tools) {
  const bar = h('div.bar', {}, h('h2', {}, title), tools);
  return h('section.card', { 'data-key': title, 'aria-label': title }, bar, body);
}

/** @param {{label: string, value: Child, tone?: Tone, href?: string}[]} items */
export function tiles(items) {
  return h(
    'div.tiles',
    { 'data-key': 'tiles' },
    items.map((item) =>
      h(
        `${item.href ? 'a' : 'div'}.tile.${item.tone ?? ''}`,
        { href: item.href },
        h('span', {}, item.label),
        h('strong', {}, item.value),
      ),
    ),
  );
}

/**
 * @param {Tone} tone
 * @param {Children} text
 */
export function notice(tone, ...text) {
  return h(`p.notice.${tone}`, { role: 'status' }, text);
}

/** @param {Children} text */
export function empty(...text) {
  return h('p.empty', {}, text);
}

/** @param {string} text a command for a shell */
export function copyable(text) {
  return h('div.copyable', {}, h('pre.command', {}, text), h('button', { 'data-copy': true }, 'Copy'));
}

/**
 * The console changes nothing, so it offers commands. Write them with shell.js.
 * @param {Record<string, string | false | null | undefined>} offers each command by what it does
 */
export function commands(offers) {
  return h(
    'details.finding.commands',
    { 'data-key': 'commands' },
    h('summary', {}, 'Commands'),
    Object.entries(offers).map(([label, text]) => text && [h('p', {}, label), copyable(text)]),
    h('p.muted', {}, 'Set STELE_BOOTSTRAP or STELE_PROFILE to this cluster first.'),
  );
}

/** @param {string} text */
export function sentence(text) {
  return `${/^[a-z]+ /.test(text) ? text[0].toUpperCase() + text.slice(1) : text}.`;
}

/**
 * Names every skipped partition, and the first few reasons.
 * @param {{partition: number, reason: string}[]} skipped
 * @param {string} outcome such as "could not be read"
 */
export function skippedNotice(skipped, outcome) {
  if (skipped.length === 0) return null;
  const named = format.partitions(skipped.map(({ partition }) => partition));
  const reasons = [...new Set(skipped.map(({ reason }) => reason))].slice(0, REASONS_MAX);
  return notice('warning', [`${named} ${outcome}`, ...reasons].map(sentence).join(' '));
}

/**
 * Names the offsets of batches that are too large for the console.
 * @param {import('./reader.js').Gap[]} gaps
 * @param {string} label such as "Not searched"
 */
export function gapsNotice(gaps, label) {
  if (gaps.length === 0) return null;
  const named = gaps.slice(0, GAPS_MAX).map(({ partition, start, end }) => {
    const offsets = end - start === 1 ? `offset ${start}` : `offsets ${start}-${end - 1}`;
    return `${offsets} of partition ${partition}`;
  });
  if (gaps.length > GAPS_MAX) named.push(`and ${format.plural(gaps.length - GAPS_MAX, 'more range')}`);
  return notice(
    'warning',
    `${label}: ${named.join(', ')}. The console skips a batch above 16 MiB after decompression; read it with `,
    h('code', {}, 'stele consume'),
    '.',
  );
}

/**
 * Shows a response, or that it has not come yet, or why it failed.
 * @template T
 * @param {Source<T>} source
 * @param {(value: T) => Child} view
 * @returns {Child}
 */
export function loaded({ value, error, status }, view) {
  if (error === undefined) return value === undefined ? empty('Loading…') : view(value);
  if (value === undefined) return notice(status === 403 ? 'info' : 'critical', sentence(error));
  // The banner of the page already reports a node that does not respond.
  return [status !== 0 && notice('warning', 'This data is out of date. ', sentence(error)), view(value)];
}

/**
 * @template Row
 * @param {Row[]} rows
 * @param {Column<Row>[]} columns
 * @param {Child} none is shown if there are no rows
 * @param {(row: Row) => string | number} [key] keeps a row's elements when rows before it come or go
 */
export function table(rows, columns, none, key) {
  if (rows.length === 0) return empty(none);
  const head = columns.map(([title, , kind = '']) => h(`th.${kind}`, { scope: 'col' }, title));
  // A narrow screen shows each cell with its label instead of the headings.
  const labels = columns.map(([title]) => (typeof title === 'string' ? title : title.textContent));
  const body = rows.map((row) =>
    h(
      'tr',
      { 'data-key': key?.(row) },
      columns.map(([, cell, kind = ''], index) => h(`td.${kind}`, { 'data-label': labels[index] }, exact(cell(row)))),
    ),
  );
  return h('div.scroll', {}, h('table', {}, h('thead', {}, h('tr', {}, head)), h('tbody', {}, body)));
}

/**
 * A column heading that sorts by `name`, and the other way round when it is clicked again.
 * @param {string} title
 * @param {string} name
 * @param {boolean} isDescendingFirst
 */
export function sorter(title, name, isDescendingFirst = true) {
  const present = route().parameters.sort ?? 'name';
  const isDescending = present === `-${name}`;
  const isPresent = isDescending || present === name;
  const sort = (isPresent ? !isDescending : isDescendingFirst) ? `-${name}` : name;
  const order = isDescending ? 'descending' : 'ascending';
  return h(
    `a.sorter.${isPresent ? order : ''}`,
    { href: hrefWith({ sort, first: null }), title: isPresent ? `Sorted in ${order} order` : 'Sort by this column' },
    title,
  );
}

/**
 * A link that looks like a button. It keeps the focus when it becomes disabled.
 * @param {string} text
 * @param {string | false} target
 */
export function button(text, target) {
  return h(
    'a.button',
    { href: target, tabindex: 0, role: !target && 'link', 'aria-disabled': !target && 'true' },
    text,
  );
}

/**
 * @param {Page | undefined} page
 * @param {string} parameter holds the index of the first row
 */
export function pager(page, parameter = 'first') {
  if (!page || (page.total <= PAGE_ROWS && page.first === 0)) return null;
  const { first, total } = page;
  const end = Math.min(first + PAGE_ROWS, total);
  /** @param {number} index */
  const at = (index) => hrefWith({ [parameter]: Math.max(index, 0) });
  return h(
    'nav.pager',
    { 'aria-label': 'Pages' },
    h('span', {}, first < total && `${format.count(first + 1)}–${format.count(end)} of `, format.count(total)),
    button('First', first > 0 && at(0)),
    button('Previous', first > 0 && at(first - PAGE_ROWS)),
    button('Next', end < total && at(end)),
    button('Last', end < total && at(Math.floor((total - 1) / PAGE_ROWS) * PAGE_ROWS)),
  );
}

/** @param {string} label */
export function filter(label) {
  const value = route().parameters.filter ?? '';
  return h('input', {
    type: 'search',
    id: 'filter',
    'data-parameter': 'filter',
    value,
    maxlength: 255,
    placeholder: `${label}  ( / )`,
    'aria-label': label,
    autocomplete: 'off',
    spellcheck: 'false',
  });
}

/**
 * Links that set one parameter and return to the first page.
 * @param {string} parameter
 * @param {Record<string, string>} options values by label
 */
export function choice(parameter, options) {
  const present = route().parameters[parameter] ?? '';
  return h(
    'span.choice',
    {},
    Object.entries(options).map(([label, value]) =>
      h(
        'a',
        { href: hrefWith({ [parameter]: value, first: null }), 'aria-current': value === present && 'true' },
        label,
      ),
    ),
  );
}

/**
 * A horizontal bar for a share from 0 to 1.
 * @param {number} share
 */
export function meter(share) {
  return h('svg.meter', { 'aria-hidden': 'true' }, h('rect', { width: `${100 * share}%`, height: '100%' }));
}
