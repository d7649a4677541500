import { defineFeature } from '../../wiring/index.ts';
import { type Host, Notifications } from './notifications.ts';
import { contactRoutes } from './routes.ts';
import { contactSections } from './section.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    /** Undefined until the alerts feature, whose engine hosts the outbox, calls `openNotifications`. */
    notifications: Notifications;
    openNotifications: (host: Host) => Notifications;
  }
}

/** Contacts, and the delivery of messages to people and programs. */
export const notifications = defineFeature({
  name: 'notifications',
  needs: ['authenticator', 'broker', 'cluster', 'collections', 'copies', 'deps', 'meshTime', 'settings', 'store'],
  start(site) {
    const { config, clock, deps, cluster } = site;
    let service: Notifications | undefined;
    const open = (host: Host): Notifications => {
      const options = {
        site: config.site,
        keys: config,
        group: cluster.agreement.coordinator,
        transport: cluster.agreement.transport,
        author: cluster.author,
        siteContact: () => site.settings.current.notify,
        hasSettings: () => site.settings.state !== 'unloaded',
        people: { accounts: () => site.authenticator.directory },
        publish: site.broker.publish,
        stores: [site.store, ...site.copies],
        clock,
        trust: site.meshTime.trust,
        random: deps.random.fork('notifications'),
        log: deps.log,
      };
      service = new Notifications(options, host);
      for (const each of service.collections.all) site.collections.add(each);
      return service;
    };
    return {
      provides: {
        openNotifications: open,
        get notifications() {
          return service;
        },
      },
      routes: (app) => service && contactRoutes(app, service),
      get sections() {
        return service ? contactSections(service) : [];
      },
      findings: () => service?.contacts.findings() ?? [],
    };
  },
});
