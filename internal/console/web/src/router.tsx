import { createRootRoute, createRoute, createRouter, useParams } from "@tanstack/react-router";
import type { ComponentType, ReactNode } from "react";
import { base } from "./lib/cluster";
import { parseSearch, stringifySearch, type Search } from "./lib/search";
import { Broker, Brokers } from "./screens/cluster/Brokers";
import { Flow } from "./screens/cluster/Flow";
import { Overview } from "./screens/cluster/Overview";
import { Clients } from "./screens/cluster/Clients";
import { Transactions } from "./screens/cluster/Transactions";
import { Connector } from "./screens/connectors/Connector";
import { Connectors } from "./screens/connectors/Connectors";
import { NewConnector } from "./screens/connectors/NewConnector";
import { Group } from "./screens/groups/Group";
import { Groups } from "./screens/groups/Groups";
import { Queue } from "./screens/groups/Queue";
import { Queues } from "./screens/groups/Queues";
import { LinkPage } from "./screens/links/Link";
import { Links } from "./screens/links/Links";
import { Subject } from "./screens/schemas/Subject";
import { Subjects } from "./screens/schemas/Subjects";
import { Security } from "./screens/security/Security";
import { Topic } from "./screens/topics/Topic";
import { Topics } from "./screens/topics/Topics";
import { Crashed, NotFound, Shell } from "./shell/Shell";

const root = createRootRoute({ component: Shell, validateSearch: (search: Search): Search => search });

function screen<const Path extends string>(path: Path, component: () => ReactNode) {
  return createRoute({ getParentRoute: () => root, path, component });
}

/** A screen of one named thing. Its state starts over when the name changes. */
function named<const Path extends `${string}/$name`>(path: Path, Screen: ComponentType<{ name: string }>) {
  return screen(path, function Named(): ReactNode {
    const { name = "" }: { name?: string } = useParams({ strict: false });
    return <Screen key={name} name={name} />;
  });
}

export const router = createRouter({
  routeTree: root.addChildren([
    screen("/", Overview),
    screen("/flow", Flow),
    screen("/topics", Topics),
    named("/topics/$name", Topic),
    screen("/groups", Groups),
    named("/groups/$name", Group),
    screen("/queues", Queues),
    named("/queues/$name", Queue),
    screen("/schemas", Subjects),
    named("/schemas/$name", Subject),
    screen("/connectors", Connectors),
    named("/connectors/$name", Connector),
    screen("/new-connector", NewConnector),
    screen("/brokers", Brokers),
    named("/brokers/$name", Broker),
    screen("/links", Links),
    named("/links/$name", LinkPage),
    screen("/clients", Clients),
    screen("/transactions", Transactions),
    screen("/security", Security),
  ]),
  basepath: base || "/",
  parseSearch,
  stringifySearch,
  defaultNotFoundComponent: NotFound,
  defaultErrorComponent: Crashed,
});

declare module "@tanstack/react-router" {
  interface Register {
    router: typeof router;
  }
}
