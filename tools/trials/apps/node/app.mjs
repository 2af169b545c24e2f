// Sends events of the trials through the SDK for Node. tools/trials/apps.go starts it, and describes what they say to each other.
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";

const { init } = await import(process.argv[2]);
const client = init({
  host: process.env.ENDPOINT,
  writeKey: process.env.KEY,
  spoolDir: process.env.SPOOL,
  timeout: 10_000,
  retryMax: 2000,
  onDead: (dead) => console.log(`refused ${JSON.stringify(dead)}`),
  onProblem: (message) => console.log(`problem ${message}`),
});

let queued = Number(process.env.QUEUED);
createInterface({ input: process.stdin })
  .on("line", (until) => {
    for (; queued < Number(until); queued++) {
      client.track("kept", { client: process.env.CLIENT, n: queued }, { userId: `u${queued % 400}` });
    }
    console.log(`queued ${queued}`);
  })
  .on("close", () => process.exit(1));

for (;;) {
  await setTimeout(300);
  const n = queued;
  if (await client.flush()) {
    console.log(`delivered ${n}`);
  }
}
