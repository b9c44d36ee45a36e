import { adminPassword, moldau, unique } from "./cluster";
import { expect, test } from "./fixtures";

test("add a user, change the password, and delete the user @change", async ({ ui, api }) => {
  const user = unique("user");
  const logsIn = async (password: string) => {
    if (adminPassword) expect(await api.as(user, password).status("GET", "/topics")).toBe(200);
  };
  await ui.visit("/security");
  await ui.button("Add user").click();
  await ui.field("Name").fill(user);
  await ui.field("Password").fill("first-password");
  await expect(ui.dialog.locator(".command")).not.toContainText("first-password");
  await ui.submit("Save", { input: "first-password" });
  await expect(ui.rows("Users", user)).toContainText("SCRAM-SHA-512");
  await logsIn("first-password");

  await ui.button(`Change the password of ${user}`).click();
  await ui.field("Password").fill("second-password");
  await ui.submit("Save", { input: "second-password" });
  await logsIn("second-password");

  await ui.button(`Delete user ${user}`).click();
  await ui.submit("Delete");
  await expect(ui.rows("Users", "shop-analyst")).toBeVisible();
  await expect(ui.rows("Users", user)).toHaveCount(0);
});

test("add, edit and delete a quota @change", async ({ ui }) => {
  const client = unique("client");
  await ui.visit("/security?tab=quotas");
  await ui.button("Add quota").click();
  await ui.field("Applies to").selectOption("Client id");
  await ui.field("Name").fill(client);
  await ui.field("Produce, bytes per second").fill("2MB");
  await ui.field("Request time, percent of a thread").fill("50");
  await ui.submit("Save");
  await expect(ui.cells("Quotas", client)).toHaveText([`Client id ${client}`, "2 MB/s", "–", "50 %", "–", "–", ""]);

  await ui.button(`Edit the quota of client id ${client}`).click();
  await ui.field("Produce, bytes per second").fill("");
  await ui.field("Fetch, bytes per second").fill("3000");
  await ui.submit("Save");
  await expect(ui.cells("Quotas", client)).toHaveText([`Client id ${client}`, "–", "3 kB/s", "50 %", "–", "–", ""]);

  await ui.button(`Delete the quota of client id ${client}`).click();
  await ui.submit("Delete");
  await expect(ui.rows("Quotas", "shop-analyst")).toBeVisible();
  await expect(ui.rows("Quotas", client)).toHaveCount(0);
  expect(await moldau("quota", "ls")).not.toContain(client);
});

for (const via of ["page", "sh"] as const) {
  test.describe(`by ${via}`, () => {
    test.use({ via });

    test("grant and revoke a right @secure", async ({ ui, api }) => {
      const [topic, user] = [await api.topic(), unique("user")];
      await api.call("PUT", `/users/${user}`, { password: "a-password" });
      const reading = () => api.as(user, "a-password").status("GET", `/topics/${topic}/records`);
      expect(await reading()).toBe(403);
      await ui.visit("/security");
      await ui.main.getByRole("link", { name: user }).click();
      await expect(ui.main).toContainText("No rule matches");
      await ui.button("Add rules").click();
      await ui.field("User").fill(user);
      await ui.field("Name").fill("topic-*");
      await ui.field("Read").check();
      await ui.field("Describe configs").check();
      await ui.submit("Add");
      await expect(ui.column("ACLs", 4)).toHaveText(["Topic topic-*", "Topic topic-*"]);
      await expect.poll(reading).toBe(200);

      await ui.button(`Revoke Read on Topic topic-* from User:${user}`).click();
      await ui.submit("Delete");
      await expect(ui.column("ACLs", 3)).toHaveText(["Describe configs"]);
      await expect.poll(reading).toBe(403);
    });

    test("allow a producer and a consumer @secure", async ({ ui }) => {
      const user = unique("user");
      await ui.visit(`/security?tab=acls&q=${user}`);
      for (const [client, other] of [
        ["producer", "Transactional id"],
        ["consumer", "Group"],
      ] as const) {
        await ui.button(`Allow a ${client}`).click();
        await ui.field("User").fill(user);
        await ui.field("Topic").fill(`${client}-*`);
        await ui.field(other).fill("app");
        await ui.submit("Add");
      }
      const operations = async (resource: string) =>
        (await ui.rows("ACLs", resource).locator("td:nth-child(3)").allTextContents()).toSorted();
      await expect(ui.rows("ACLs")).toHaveCount(8);
      expect(await operations("Topic producer-*")).toEqual(["Create", "Describe", "Write"]);
      expect(await operations("Transactional id app")).toEqual(["Describe", "Write"]);
      expect(await operations("Topic consumer-*")).toEqual(["Describe", "Read"]);
      expect(await operations("Group app")).toEqual(["Read"]);
    });
  });
}
