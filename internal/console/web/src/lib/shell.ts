function octal(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}

/**
 * Quotes a word for a POSIX shell, so that a name in a command stays text. Control characters are
 * spelled out, because a terminal acts on a pasted one, whatever the quotes around it.
 */
export function quote(word: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word)) return word;
  const inner = word
    .replaceAll("'", `'\\''`)
    .replace(/(?:(?!\n)[\p{Cc}\p{Bidi_Control}])+/gu, (controls) => `'"$(printf '${octal(controls)}')"'`);
  return `'${inner}'`;
}

/** A flag with its value, or alone if that is true. It is left out if the value is empty or false. */
export type Flag = [name: string, value: string | number | boolean | null | undefined];

/** Spells a command of the CLI. Arguments that could be taken for flags come after "--". */
export function moldau(command: string, args: string[], flags: Flag[] = []): string {
  const options = flags.flatMap(([name, value]) => {
    if (value === true) return [name];
    return value === false || value === "" || value == null ? [] : [name, quote(String(value))];
  });
  const quoted = args.map(quote);
  const rest = args.some((arg) => arg.startsWith("-")) ? [...options, "--", ...quoted] : [...quoted, ...options];
  return ["moldau", command, ...rest].join(" ");
}
