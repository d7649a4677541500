import { expect, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { WebhookReceiver } from '../support/webhook.ts';

/** A site in real time, with a rule that fires above 8 °C. */
export async function watchedSite() {
  const [node, phone] = [await TestNode.start(), await WebhookReceiver.start()];
  onTestFinished(async () => {
    await node.destroy();
    await phone.stop();
  });
  await node.cli(`alert add warm --when temperature>8 --webhook ${phone.url}`);
  const listed = (): Promise<{ device: string; metrics: Record<string, number> }[]> => node.json('device list');
  return {
    node,
    names: async () => (await listed()).map(({ device }) => device),
    expectAlert: (device: string, state: string) =>
      eventually(() => expect(phone.notifications).toContainEqual(expect.objectContaining({ device, state }))),
    /** Repeats `send`, as a sensor does, until the device shows the temperature. */
    expectShown: (device: string, temperatureCel: number, send: () => Promise<unknown>) =>
      eventually(async () => {
        await send();
        const found = (await listed()).find((each) => each.device === device);
        expect(found?.metrics['temperature']).toBeCloseTo(temperatureCel, 2);
      }),
  };
}
