// Decides what a key, a value or a header is, and makes it readable. It uses nothing of the browser.

import { fields, fieldsAfterIndexes, hex, lines, printable } from './protobuf.js';

/** @import {Pair} from './types.js' */
/**
 * @typedef {object} Payload
 * @property {'text' | 'Protobuf' | 'binary'} kind
 * @property {string} text the text itself, a message's fields, or the readable strings of binary data, one a line
 * @property {Uint8Array} [bytes] unless all of it is text
 * @property {number} [schemaId] of a schema registry's framing
 */

const FRAMING_BYTES = 5;
const INDENT_MAX = 32;
const DUMP_LINE_BYTES = 8; // fits on a phone
const JSON_TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;
const ESCAPES = /\\ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|\\u[\da-f]{4}|\\./gi;
const STRINGS = /[\p{L}\p{M}\p{N}\p{P} $+<=>^`|~\p{Sc}\p{Emoji_Presentation}]{3,}/gu;

/** @param {string} text */
function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Replaces JSON's \u escapes by their characters, except for invisible ones and those that JSON must escape.
 * @param {string} json may be truncated
 */
export function unescaped(json) {
  if (!/^\s*[{["]/.test(json)) return json;
  return json.replace(ESCAPES, (escape) => {
    const units = escape.split('\\u').slice(1);
    const character = String.fromCharCode(...units.map((unit) => parseInt(unit, 16)));
    return escape.length > 2 && /^[^\p{C}\p{Z}"\\]$/u.test(character) ? character : escape;
  });
}

/**
 * Indents a JSON object or array. It changes only white space, because parsing would round large numbers.
 * @param {string} text
 */
export function indented(text) {
  if (!/^\s*[{[]/.test(text) || !isJson(text)) return text;
  let depth = 0;
  const newline = () => `\n${'  '.repeat(Math.min(depth, INDENT_MAX))}`;
  return text.replace(JSON_TOKENS, (token) => {
    depth += Number(token === '{' || token === '[') - Number(token === '}' || token === ']');
    if (token === '{' || token === '[' || token === ',') return token + newline();
    if (token === '}' || token === ']') return newline() + token;
    return token === ':' ? ': ' : token.trim();
  });
}

/** @param {Uint8Array} bytes */
export function hexDump(bytes) {
  const dump = [];
  for (let at = 0; at < bytes.length; at += DUMP_LINE_BYTES) {
    const line = bytes.subarray(at, at + DUMP_LINE_BYTES);
    const text = String.fromCharCode(...line).replace(/[^ -~]/g, '.');
    dump.push(`${at.toString(16).padStart(5, '0')}  ${hex(line).padEnd(3 * DUMP_LINE_BYTES)} ${text}`);
  }
  return dump.join('\n');
}

/**
 * The number, if the bytes can come from Kafka's IntegerSerializer or LongSerializer.
 * @param {Uint8Array} bytes
 */
export function integer(bytes) {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  if (bytes.length === 4) return String(view.getInt32(0));
  return bytes.length === 8 ? String(view.getBigInt64(0)) : undefined;
}

/**
 * @param {Uint8Array} bytes
 * @param {ReturnType<typeof fields>} message
 * @returns {Payload}
 */
function binary(bytes, message) {
  if (message) return { kind: 'Protobuf', text: lines(message).join('\n') };
  return { kind: 'binary', text: (new TextDecoder().decode(bytes).match(STRINGS) ?? []).join('\n') };
}

/**
 * A zero byte, the schema id in four bytes, and JSON, Protobuf or Avro. Returns nothing for other bytes.
 * @param {Uint8Array} bytes
 * @param {number} size
 * @returns {Payload | undefined}
 */
function framed(bytes, size) {
  if (bytes.length <= FRAMING_BYTES || bytes[0] !== 0) return undefined;
  const schemaId = new DataView(bytes.buffer, bytes.byteOffset).getInt32(1);
  if (schemaId <= 0) return undefined;
  const body = bytes.subarray(FRAMING_BYTES);
  const isTruncated = bytes.length < size;
  const text = printable(body, isTruncated);
  if (text !== undefined && /^[{["]/.test(text) && (isTruncated || isJson(text)))
    return { kind: 'text', text, bytes, schemaId };
  return { ...binary(body, fieldsAfterIndexes(body, size - FRAMING_BYTES)), bytes, schemaId };
}

/**
 * Binary data can happen to be valid UTF-8, which the node then sends as text.
 * @param {Pair} pair
 * @param {'key' | 'value'} name
 * @returns {Payload}
 */
export function decode(pair, name) {
  const [text, base64] = [pair[name] ?? '', pair[`${name}_base64`]];
  /** @type {Payload} */
  const plain = { kind: 'text', text };
  if (base64 === undefined && !/^[\n\r]|(?![\t\n\r])\p{Cc}/u.test(text)) return plain;
  if (base64 === undefined && isJson(text)) return plain;
  const bytes =
    base64 === undefined
      ? new TextEncoder().encode(text)
      : Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const size = pair[`${name}_bytes`] ?? bytes.length;
  const payload = framed(bytes, size) ?? { ...binary(bytes, fields(bytes, size)), bytes };
  // Text may have control characters as separators or colours, but it has no zero byte and starts with none below tab.
  const isText = base64 === undefined && payload.kind === 'binary' && !bytes.includes(0) && bytes[0] >= 9;
  return isText ? plain : payload;
}
