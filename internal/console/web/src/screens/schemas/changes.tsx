import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { path } from "../../api/client";
import { formatNames, levels, readable, registry, type Format, type Version } from "../../api/registry";
import { useCommand } from "../../api/session";
import { words } from "../../lib/format";
import type { Flag } from "../../lib/shell";
import { SelectField, TextArea, TextField, type Option } from "../../ui/controls";
import { Change } from "../../ui/Dialog";
import { to } from "../../ui/links";

const files: Record<Format, string> = { AVRO: "schema.avsc", PROTOBUF: "schema.proto", JSON: "schema.json" };

/** Registers the first version of a subject, or a new one that starts as base and keeps its references. */
export function Register({ base }: { base?: Version }) {
  const command = useCommand();
  const navigate = useNavigate();
  const [subject, setSubject] = useState(base?.subject ?? "");
  const [schemaType, setType] = useState<Format>(base?.schemaType ?? "AVRO");
  const [schema, setSchema] = useState(base ? readable(base) : "");
  const references = base?.references?.map((r): Flag => ["--ref", `${r.name}=${r.subject}:${r.version}`]);
  const run = async () => {
    const { id } = await registry<{ id: number }>("POST", path`/subjects/${subject}/versions`, {
      schema,
      schemaType,
      references: base?.references,
    });
    await navigate(to("schemas", subject));
    return `Registered schema ${id}`;
  };
  return (
    <Change
      title={base ? `New version of ${subject}` : "Register a schema"}
      verb="Register"
      wide
      run={run}
      command={command("schema put", [subject || "SUBJECT", files[schemaType]], references)}
    >
      {!base && (
        <div className="fields">
          <TextField label="Subject" required placeholder="orders-value" value={subject} onChange={setSubject} />
          <SelectField
            label="Format"
            options={Object.entries(formatNames)}
            value={schemaType}
            onChange={(type) => setType(type as Format)}
          />
        </div>
      )}
      <TextArea
        label="Schema"
        required
        rows={16}
        hint="The registry rejects a version that is not compatible with the earlier ones."
        value={schema}
        onChange={setSchema}
      />
    </Change>
  );
}

const meanings: Record<string, string> = {
  BACKWARD: "A new schema can read old records. Upgrade consumers first.",
  FORWARD: "An old schema can read new records. Upgrade producers first.",
  FULL: "Old and new schemas can read each other's records.",
  NONE: "Every change is accepted.",
};

export function SetLevel({ subject, current }: { subject: string; current: string }) {
  const command = useCommand();
  const [level, setLevel] = useState(current);
  const [kind = "", transitive] = level.split("_");
  const run = async () => {
    await registry("PUT", path`/config/${subject}`, { compatibility: level });
    return `Set the compatibility of ${subject}`;
  };
  return (
    <Change
      title="Compatibility level"
      verb="Save"
      run={run}
      command={command("schema compat", [subject], [["--set", level.toLowerCase().replace("_", "-")]])}
    >
      <SelectField
        label="Level"
        options={levels.map((l): Option => [l, words(l)])}
        hint={`${meanings[kind]} ${transitive ? "This is checked against all versions." : ""}`}
        value={level}
        onChange={setLevel}
      />
    </Change>
  );
}

export function DeleteSubject({ subject }: { subject: string }) {
  const command = useCommand();
  const navigate = useNavigate();
  const run = async () => {
    await registry("DELETE", path`/subjects/${subject}`);
    await navigate({ to: "/schemas" });
    return `Deleted subject ${subject}`;
  };
  return (
    <Change
      title={`Delete subject ${subject}?`}
      verb="Delete"
      danger
      run={run}
      command={command("schema rm", [subject], [["--yes", true]])}
    >
      <p>All its versions are soft-deleted. Existing records can still be read by their schema ids.</p>
    </Change>
  );
}
