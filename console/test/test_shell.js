// A shell must read each quoted name back exactly:  node console/test/test_shell.js

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';

import { quoted, stele } from '../assets/shell.js';

const ascii = Array.from({ length: 127 }, (_, index) => String.fromCharCode(index + 1));
const characters = [...ascii, ...'ü😀\u0085\u00a0\u200b\u2028\u202e\ufe0f\ufeff'];
const NAMES = [
  ...['', '$(echo x)', '`echo x`', "'\\''", '{a,b}', '%s\\n', '--help', 'a\n\n', characters.join('')],
  ...characters.flatMap((one) => [one, `${one}a`, `a${one}`, `'${one}${one}'`]),
];

for (const shell of ['sh', 'bash']) {
  test(`${shell} reads every name back`, () => {
    const input = NAMES.map((name) => `printf '%s\\0' ${quoted(name)} --group=${quoted(name)}\n`).join('');
    const words = execFileSync(shell, { input, encoding: 'utf8' }).split('\0');
    assert.deepEqual(words, [...NAMES.flatMap((name) => [name, `--group=${name}`]), '']);
  });
}

test('a command has nothing that a page or a terminal would change', () => {
  for (const name of NAMES) assert.match(quoted(name), /^[ -~\nü😀]+$/u);
});

test('a name is never an option', () => {
  assert.equal(stele('group delete', 'a-b'), 'stele group delete a-b');
  assert.equal(stele('group delete', '--help'), 'stele group delete -- --help');
});
