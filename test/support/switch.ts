import { eventually } from './eventually.ts';
import { Namespace } from './namespaces.ts';

/** An Ethernet switch: a bridge between namespaces, with no link to the host's network. */
export class Switch {
  /** Holds the bridge `br0`. Give that an address to run a DHCP server here. */
  readonly router = new Namespace();
  readonly #machines: Namespace[] = [];
  #ports = 0;

  constructor() {
    this.router.ip('link add br0 type bridge mcast_snooping 0');
    this.router.ip('link set br0 up');
  }

  /** A new machine, connected by its `eth0`. Addresses include their prefix length. */
  async machine(...addresses: string[]): Promise<Namespace> {
    const machine = new Namespace();
    this.#machines.push(machine);
    await this.plug(machine, 'eth0', ...addresses);
    return machine;
  }

  /** Gives a machine a new interface on this switch. */
  async plug(machine: Namespace, device: string, ...addresses: string[]): Promise<void> {
    const port = `port${this.#ports++}`;
    this.router.ip(`link add name ${port} type veth peer name ${device} netns ${machine.name}`);
    this.router.ip(`link set ${port} master br0 up`);
    for (const address of addresses) machine.ip(`address add ${address} dev ${device}`);
    machine.ip(`link set ${device} up`);
    await eventually(() => {
      const isUp = machine.ip(`link show ${device}`).includes('state UP');
      if (!isUp || !this.router.ip(`-d link show ${port}`).includes('forwarding'))
        throw new Error(`${device} is down.`);
    });
  }

  async destroy(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.destroy()));
    await this.router.destroy();
  }
}
