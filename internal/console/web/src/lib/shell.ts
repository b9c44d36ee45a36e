/** Quotes a word for a POSIX shell, so that a name in a command stays text. */
export function quote(word: string): string {
  return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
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
