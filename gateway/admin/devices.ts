import type { MqttClient } from 'mqtt';
import { AccountEditor, readAccounts, writeAccounts } from '../../core/accounts/index.ts';
import { AccountDirectory, type AccountRecord } from '../../core/auth/index.ts';
import { callDevice } from '../../core/device/calls/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { type AccountSite, withBrokers } from './accounts.ts';

class BrokerAccounts extends AccountEditor {
  readonly #keys: AccountSite;

  constructor(site: AccountSite, clients: MqttClient[], clock: Clock) {
    super(site.site, clock);
    this.#keys = site;
    this.clients = clients;
    this.directory = new AccountDirectory(site.accounts);
  }

  protected save(name: string, record: AccountRecord): Promise<void> {
    return writeAccounts(this.clients, this.#keys, [[name, record]]);
  }
}

/** Runs `edit` on the brokers' current accounts. Rejects with UNREACHABLE or the error of `edit`. */
export function editDevices<T>(
  site: AccountSite,
  clock: Clock,
  edit: (editor: AccountEditor) => Promise<T>,
): Promise<T> {
  return withBrokers(site, async (clients) => {
    const editor = new BrokerAccounts(site, clients, clock);
    await Promise.all(clients.map((client) => readAccounts(client, { ...site, directory: editor.directory })));
    return edit(editor);
  });
}

/** Calls a device over MQTT. Rejects with UNREACHABLE or any error of DeviceCaller. */
export function callThroughBroker(
  site: AccountSite,
  clock: Clock,
  call: Parameters<typeof callDevice>[1],
): Promise<unknown> {
  return withBrokers(site, (clients) => {
    const client = clients[0] as MqttClient;
    return callDevice(
      {
        clock,
        listen: (topics, hear) => client.on('message', hear).subscribeAsync(topics, { qos: 1 }),
        publish: (topic, payload) => client.publishAsync(topic, payload, { qos: 1 }),
      },
      call,
    );
  });
}
