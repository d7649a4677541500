import { expect } from 'vitest';
import type { AlertContactRequest } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { newNtfyTopic } from '../../../../../core/protocol/webhooks/index.ts';
import { WebhookReceiver } from '../../../../support/webhook.ts';
import { Site } from '../../alerts/site.ts';

export const WARM = 'temperature > 8';
export const ADA = { username: 'ada', role: 'operator' };

/** A site whose users' scopes are locations, and whose phones are topics at a mock of ntfy. */
export class Shops {
  site!: Site;
  #ntfy!: WebhookReceiver;

  static async start(): Promise<Shops> {
    const shops = new Shops();
    [shops.site, shops.#ntfy] = [await Site.start(['gateway-1']), await WebhookReceiver.start()];
    const services = { ntfy: new URL(shops.#ntfy.url).origin, allowsStaff: true };
    await shops.site.settle(shops.site.service.setup.setServices(services, 'ada'));
    return shops;
  }

  setUser(username: string, location?: string, role = 'staff'): void {
    const account = { role, scope: location ? { devices: [], locations: [location] } : undefined };
    this.site.accounts.users.set(username, account);
  }

  /** Returns a function that lists the phone's messages. */
  async addPhone(request: AlertContactRequest, caller = ADA): Promise<() => string[]> {
    const topic = newNtfyTopic();
    await this.site.settle(this.site.service.setup.add({ ...request, address: { service: 'ntfy', topic } }, caller));
    return () => this.#ntfy.requests.filter(({ path }) => path.includes(topic)).map(({ body }) => body);
  }

  phoneOf(user: string, location?: string): Promise<() => string[]> {
    this.setUser(user, location);
    return this.addPhone({ name: user, user });
  }

  /** Adds the device `LOCATION-fridge`, and a user who sees only that location. */
  async open(location: string, user: string): Promise<() => string[]> {
    await this.site.label(`${location}-fridge`, { location });
    return this.phoneOf(user, location);
  }

  /** Sends readings, and waits for the HTTP requests that they cause, with next to no virtual time passing. */
  async report(temperature: number, devices: string[], thenMs = 2_000): Promise<void> {
    for (const device of devices) this.site.send(device, { temperature });
    await this.site.pass(thenMs);
    const { queue } = this.site.service.engine.mirror;
    const isWaiting = () => [...queue.values()].some(({ targets, refused = [] }) => targets.length > refused.length);
    while (isWaiting()) await this.site.pass(0.01);
  }

  async stop(): Promise<void> {
    await Promise.all([this.site.stop(), this.#ntfy.stop()]);
    expect(this.site.errors).toEqual([]);
  }
}
