import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { path } from "../../api/client";
import {
  connect,
  pluginsQuery,
  settingsQuery,
  validate,
  type Config,
  type Setting,
  type Validation,
} from "../../api/connect";
import { useCommand } from "../../api/session";
import { sentence } from "../../lib/format";
import { Card, Notice } from "../../ui/basics";
import { Command } from "../../ui/Code";
import { Button, Pairs, SelectField, TextField, type Pair } from "../../ui/controls";
import { to } from "../../ui/links";
import { Loaded } from "../../ui/Loaded";
import { toast } from "../../ui/Toasts";

interface FormProps {
  plugin: string;
  /** The config of the connector to change, with its name. */
  existing?: Config;
}

function common(name: string, documentation: string, default_value: string | null): Setting {
  return { name, type: "STRING", required: false, default_value, documentation };
}

/** The worker's own settings that most connectors have, which a plugin's definition leaves out. */
const tasks = common("tasks.max", "The most tasks that share the work.", "1");
const topics = common("topics", "The topics to read, separated by commas.", null);

/** A form made from a plugin's config definition. */
export function ConfigForm(props: FormProps) {
  const sink = useQuery(pluginsQuery).data?.some((p) => p.class === props.plugin && p.type === "sink");
  const complete = (own: Setting[]) => {
    const all = [...(sink || props.existing?.topics ? [topics] : []), ...own, tasks];
    return all.filter(
      (s, i) =>
        s.name !== "name" && s.name !== "connector.class" && all.findIndex((other) => other.name === s.name) === i,
    );
  };
  return (
    <Loaded query={useQuery(settingsQuery(props.plugin))}>
      {(own) => <Form {...props} settings={complete(own)} />}
    </Loaded>
  );
}

/** This many of a plugin's first settings are shown even if they are optional. */
const shownSettings = 5;

function errorsOf(validation: Validation): Map<string, string> {
  return new Map(
    validation.configs
      .filter((c) => c.value.errors.length > 0)
      .map((c) => [c.value.name, c.value.errors.map(sentence).join(" ")]),
  );
}

/** Validates a config, and stores it if it has no errors and the user has seen its warnings. */
function useSave(config: Config, replace: boolean) {
  const navigate = useNavigate();
  const queries = useQueryClient();
  const name = config.name ?? "";
  return useMutation({
    mutationFn: async (warned: boolean) => {
      const validation = await validate(config);
      const found = {
        errors: errorsOf(validation),
        warnings: validation.warnings ?? [],
        config: JSON.stringify(config),
      };
      if (found.errors.size > 0 || (found.warnings.length > 0 && !warned)) return found;
      await (replace
        ? connect("PUT", path`/connectors/${name}/config`, config)
        : connect("POST", "/connectors", { name, config }));
      toast(`${replace ? "Saved" : "Created"} connector ${name}`);
      void queries.invalidateQueries();
      await navigate(to("connectors", name));
      return { ...found, warnings: [] };
    },
  });
}

function Form({ plugin, existing, settings }: FormProps & { settings: Setting[] }) {
  const command = useCommand();
  const known = new Set(["name", "connector.class", ...settings.map((s) => s.name)]);
  const [values, setValues] = useState<Config>(
    Object.fromEntries(Object.entries(existing ?? {}).filter(([name]) => known.has(name))),
  );
  const [others, setOthers] = useState<Pair[]>(Object.entries(existing ?? {}).filter(([name]) => !known.has(name)));
  // An empty field stands for the default, unless the connector has that empty value now.
  const filled = Object.entries(values).filter(([name, value]) => value !== "" || existing?.[name] === "");
  const config: Config = { name: "", "connector.class": plugin, ...Object.fromEntries([...filled, ...others]) };
  const save = useSave(config, existing !== undefined);
  const errors = save.data?.errors ?? new Map<string, string>();
  const warnings = save.data?.warnings ?? [];
  const warned = warnings.length > 0 && errors.size === 0 && save.data?.config === JSON.stringify(config);

  const prominent = (s: Setting) =>
    s.required || s.name === tasks.name || existing?.[s.name] !== undefined || settings.indexOf(s) < shownSettings;
  const field = (s: Setting) => (
    <SettingField
      key={s.name}
      setting={s}
      error={errors.get(s.name)}
      value={values[s.name] ?? ""}
      onChange={(value) => setValues({ ...values, [s.name]: value })}
    />
  );
  const rest = settings.filter((s) => !prominent(s));
  const secret = (name: string) => settings.some((s) => s.name === name && s.type === "PASSWORD");
  const args = Object.entries(config).map(([name, value]) => `${name}=${secret(name) ? "SECRET" : value}`);
  return (
    <Card>
      <form
        className="card-body stack narrow"
        onSubmit={(event) => {
          event.preventDefault();
          save.mutate(warned);
        }}
      >
        {!existing && (
          <TextField
            label="Name"
            required
            error={errors.get("name")}
            value={values.name ?? ""}
            onChange={(name) => setValues({ ...values, name })}
          />
        )}
        {settings.filter(prominent).map(field)}
        <details hidden={rest.length === 0} open={rest.some((s) => errors.has(s.name)) || undefined}>
          <summary>{rest.length} more settings</summary>
          <div className="stack">{rest.map(field)}</div>
        </details>
        <Pairs noun="other setting" pairs={others} onChange={setOthers} />
        <Command text={command("connect create", args, [["--replace", existing !== undefined]])} />
        {errors.size > 0 && (
          <Notice tone="bad" title="The config is not valid">
            {[...errors].map(([name, error]) => `${name}: ${error}`).join("\n")}
          </Notice>
        )}
        {warnings.map((warning) => (
          <Notice key={warning} tone="warn">
            {sentence(warning)}
          </Notice>
        ))}
        {save.error && <Notice tone="bad">{sentence(save.error.message)}</Notice>}
        <div>
          <Button
            type="submit"
            kind="primary"
            label={`${existing ? "Save and restart" : "Create"}${warned ? " anyway" : ""}`}
            disabled={save.isPending}
          />
        </div>
      </form>
    </Card>
  );
}

function SettingField({
  setting,
  ...field
}: {
  setting: Setting;
  error?: string;
  value: string;
  onChange: (value: string) => void;
}) {
  const { name, type, required, default_value, documentation } = setting;
  const shared = { ...field, label: required ? `${name} (required)` : name, hint: documentation ?? undefined };
  if (type === "BOOLEAN")
    return <SelectField {...shared} options={[["", `Default (${default_value ?? "none"})`], "true", "false"]} />;
  return (
    <TextField
      {...shared}
      type={type === "PASSWORD" ? "password" : "text"}
      autoComplete={type === "PASSWORD" ? "new-password" : "off"}
      placeholder={default_value ?? undefined}
    />
  );
}
