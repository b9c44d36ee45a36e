export interface Token {
  kind: "name" | "string" | "literal" | "mark" | "masked";
  text: string;
}

const pattern = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],:]|[^\s"{}[\],:]+/g;
const indentMax = 40;

/** What the server puts in place of a masked value. */
const maskedValue = `"***MASKED***"`;

/**
 * Splits JSON into tokens, with line breaks and indentation if pretty is set. It works on the text,
 * so large integers stay exact, and a value that was cut off still shows.
 */
export function tokenize(json: string, pretty: boolean): Token[] {
  const parts = json.match(pattern) ?? [];
  const tokens: Token[] = [];
  let depth = 0;
  const newline = () => (pretty ? `\n${"  ".repeat(Math.min(Math.max(depth, 0), indentMax))}` : "");
  for (const [i, text] of parts.entries()) {
    const next = parts[i + 1];
    if (text === "{" || text === "[") {
      depth++;
      tokens.push({ kind: "mark", text: next === "}" || next === "]" ? text : text + newline() });
    } else if (text === "}" || text === "]") {
      depth--;
      tokens.push({ kind: "mark", text: parts[i - 1] === "{" || parts[i - 1] === "[" ? text : newline() + text });
    } else if (text === "," || text === ":") {
      tokens.push({ kind: "mark", text: text + ((text === "," && newline()) || " ") });
    } else if (text === maskedValue) {
      tokens.push({ kind: "masked", text });
    } else {
      tokens.push({ kind: next === ":" ? "name" : text.startsWith('"') ? "string" : "literal", text });
    }
  }
  return tokens;
}

function join(tokens: Token[]): string {
  return tokens.map((token) => token.text).join("");
}

export function prettify(json: string): string {
  return join(tokenize(json, true));
}

export function oneLine(json: string): string {
  return join(tokenize(json, false));
}
