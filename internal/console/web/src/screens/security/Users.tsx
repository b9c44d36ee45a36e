import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { KeyRound, Plus, Trash2, UserRound } from "lucide-react";
import { useState } from "react";
import { api, type Api } from "../../api/client";
import { usersQuery } from "../../api/queries";
import { useCommand } from "../../api/session";
import { Card, Empty, Warnings } from "../../ui/basics";
import { TextField } from "../../ui/controls";
import { Action, Change } from "../../ui/Dialog";
import { Loaded } from "../../ui/Loaded";
import { buttons, Table, texts, type Column } from "../../ui/Table";

export function Users({ rights }: { rights?: string[] | null }) {
  const columns: Column<Api["User"]>[] = [
    {
      title: "User",
      sort: (u) => u.name,
      cell: (u) => (
        <Link to="/security" search={{ tab: "acls", q: `User:${u.name}` }} title="Show the ACLs">
          {u.name}
        </Link>
      ),
    },
    texts("Mechanisms", (u) => u.credentials.map((c) => c.mechanism).join(", ")),
    buttons(2, ({ name }) => (
      <>
        <Action
          kind="quiet"
          icon={KeyRound}
          label={`Change the password of ${name}`}
          needs={["ALTER", rights]}
          dialog={<SetPassword user={name} />}
        />
        <Action
          kind="quiet"
          icon={Trash2}
          label={`Delete user ${name}`}
          needs={["ALTER", rights]}
          dialog={<Delete user={name} />}
        />
      </>
    )),
  ];
  const empty = (
    <Empty
      icon={UserRound}
      title="No users"
      text="Users log in with a password on listeners that have SASL. Try them with moldau dev --secure."
    />
  );
  return (
    <Loaded query={useQuery(usersQuery)}>
      {({ users, warnings }) => (
        <>
          <Warnings warnings={warnings} />
          <Card
            title="SCRAM users"
            actions={
              <Action
                kind="primary"
                icon={Plus}
                label="Add user"
                needs={["ALTER", rights]}
                dialog={<SetPassword taken={users.map((u) => u.name)} />}
              />
            }
          >
            <Table label="Users" columns={columns} rows={users} rowKey={(u) => u.name} empty={empty} />
          </Card>
        </>
      )}
    </Loaded>
  );
}

/** Changes the password of user, or without one adds a user whose name is not taken. */
function SetPassword({ user, taken = [] }: { user?: string; taken?: string[] }) {
  const command = useCommand();
  const [name, setName] = useState(user ?? "");
  const [password, setPassword] = useState("");
  const exists = taken.includes(name);
  const run = async () => {
    await api.PUT("/users/{user}", { params: { path: { user: name } }, body: { password } });
    return user ? `Changed the password of ${name}` : `Added user ${name}`;
  };
  return (
    <Change
      title={user ? `Change the password of ${user}` : "Add a user"}
      verb="Save"
      disabled={exists}
      run={run}
      command={command(user ? "user passwd" : "user add", [name || "NAME"])}
    >
      {!user && (
        <TextField
          label="Name"
          required
          error={exists ? "This user exists." : undefined}
          value={name}
          onChange={setName}
        />
      )}
      <TextField
        label="Password"
        type="password"
        autoComplete="new-password"
        required
        value={password}
        onChange={setPassword}
      />
    </Change>
  );
}

function Delete({ user }: { user: string }) {
  const command = useCommand();
  const run = async () => {
    await api.DELETE("/users/{user}", { params: { path: { user } } });
    return `Deleted user ${user}`;
  };
  return (
    <Change title={`Delete user ${user}?`} verb="Delete" danger run={run} command={command("user rm", [user])}>
      <p>The user can no longer log in. Their ACLs and quotas remain.</p>
    </Change>
  );
}
