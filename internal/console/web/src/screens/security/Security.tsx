import { useQuery } from "@tanstack/react-query";
import { clusterQuery } from "../../api/queries";
import { useSession } from "../../api/session";
import { Page, Tabs } from "../../ui/Page";
import { Acls } from "./Acls";
import { Masking } from "./Masking";
import { Quotas } from "./Quotas";
import { Users } from "./Users";

export function Security() {
  const rights = useQuery(clusterQuery).data?.rights;
  const { masking } = useSession();
  return (
    <Page title="Security">
      <Tabs
        tabs={{
          Users: <Users rights={rights} />,
          ACLs: <Acls rights={rights} />,
          Quotas: <Quotas rights={rights} />,
          ...(masking && { Masking: <Masking /> }),
        }}
      />
    </Page>
  );
}
