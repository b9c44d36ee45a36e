import { Check, Copy, Terminal } from "lucide-react";
import { useMemo, useState } from "react";
import { tokenize } from "../lib/json";
import { Button } from "./controls";
import { Scroller } from "./Table";

/** More tokens are shown without colors, because each color is an element. */
const coloredTokensMax = 20_000;

export function Json({ text, pretty }: { text: string; pretty: boolean }) {
  return useMemo(() => {
    const tokens = tokenize(text, pretty);
    if (tokens.length > coloredTokensMax) return tokens.map((token) => token.text).join("");
    return tokens.map((token, i) => (
      <span key={i} className={`json-${token.kind}`}>
        {token.text}
      </span>
    ));
  }, [text, pretty]);
}

export function Code({ label, text, as = "text" }: { label: string; text: string; as?: "text" | "json" | "table" }) {
  return (
    <Scroller className={`code mono ${as === "table" ? "unwrapped" : ""}`} label={label}>
      {as === "json" ? <Json text={text} pretty /> : text}
    </Scroller>
  );
}

export function CopyButton({ text, label }: { text: string; label: string }) {
  const [copied, setCopied] = useState(false);
  if (!window.isSecureContext) return null; // browsers offer no clipboard then
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  };
  return (
    <Button kind="quiet" icon={copied ? Check : Copy} label={copied ? "Copied" : label} onClick={() => void copy()} />
  );
}

const commandShownMax = 600;

/** A command line, to be copied. */
export function Command({ text }: { text: string }) {
  return (
    <div className="command">
      <Terminal />
      <code>{text.length > commandShownMax ? `${text.slice(0, commandShownMax)}…` : text}</code>
      <CopyButton text={text} label="Copy the command" />
    </div>
  );
}
