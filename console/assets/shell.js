// Writes commands for a POSIX shell. It uses nothing of the browser.

// A page or a terminal would change these. A newline stays in quotes, because a command substitution drops it.
const INVISIBLE = /(?![ \n])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/gu;

/** @param {string | number} word */
export function quoted(word) {
  if (/^[\w.-][\w.:/@-]*$/.test(String(word))) return String(word);
  const printed = (/** @type {string} */ character) => {
    const octal = Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, '0')}`);
    return `'"$(printf '${octal.join('')}')"'`;
  };
  return `'${String(word).replaceAll("'", "'\\''").replace(INVISIBLE, printed)}'`;
}

/**
 * @param {string} command with its options; write a name in it as --option=${quoted(name)}
 * @param {string[]} names its arguments
 */
export function stele(command, ...names) {
  return ['stele', command, ...(names.some((name) => name[0] === '-') ? ['--'] : []), ...names.map(quoted)].join(' ');
}
