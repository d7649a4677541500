import type { MqttClient } from 'mqtt';
import { AccountDirectory, type AccountRecord } from '../../core/auth/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { callDevice } from '../../core/device/calls/index.ts';
import { AccountEditor, type AccountSelection, readSelected, writeAccounts } from '../../core/site/accounts/index.ts';
import { type AccountSite, withBrokers } from './accounts.ts';

/** The accounts as the given brokers have them. The clients must be logged in with `adminAccount`. */
export class BrokerAccounts extends AccountEditor {
  readonly #keys: Omit<AccountSite, 'brokers'>;

  constructor(site: Omit<AccountSite, 'brokers'>, clients: MqttClient[], clock: Clock) {
    super(site.site, clock);
    this.#keys = site;
    this.clients = clients;
    this.directory = new AccountDirectory(site.accounts);
  }

  protected save(name: string, record: AccountRecord): Promise<void> {
    return this.saveAll([[name, record]]);
  }

  protected override saveAll(records: [string, AccountRecord][]): Promise<void> {
    return writeAccounts(this.clients, this.#keys, records);
  }

  protected override async read(selection: AccountSelection | undefined): Promise<void> {
    await this.atEach((client) => readSelected(client, { ...this.#keys, directory: this.directory }, selection));
  }
}

/**
 * Runs `edit` on the brokers' current accounts. Without a selection it reads all of them, which takes seconds in a large fleet. Rejects
 * with UNREACHABLE or the error of `edit`.
 */
export function editDevices<T>(
  site: AccountSite,
  clock: Clock,
  edit: (editor: AccountEditor) => Promise<T>,
  selection?: AccountSelection,
): Promise<T> {
  return withBrokers(site, async (clients) => {
    const editor = new BrokerAccounts(site, clients, clock);
    await editor.open(selection);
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
