import { join } from 'node:path';
import { FLOATING_LABEL } from '../../../core/net/index.ts';
import { WRITTEN_BY } from './unit.ts';

export const UNIT_DIR = '/etc/systemd/system';
/** Not /etc/keepalived, whose files belong to the user and may include each other by a wildcard. */
export const CONFIG_DIR = '/etc/lattice';

export interface KeepalivedOptions {
  /** The name of the node's unit, without `.service`. */
  service: string;
  address: string;
  networkInterface: string;
  /** Where the node answers the checks; see server/floating-address.ts. */
  checkPort: number;
}

export interface ServiceFile {
  /** Where it must be installed. */
  path: string;
  text: string;
  mode: number;
}

export function keepalivedPaths(service: string): Record<'unit' | 'config' | 'script', string> {
  return {
    unit: join(UNIT_DIR, `${service}-keepalived.service`),
    config: join(CONFIG_DIR, `${service}-keepalived.conf`),
    script: join(CONFIG_DIR, `${service}-keepalived.sh`),
  };
}

/** A keepalived instance of its own, beside any that the user runs. */
export function keepalivedFiles(options: KeepalivedOptions): ServiceFile[] {
  const { unit, config, script } = keepalivedPaths(options.service);
  return [
    { path: unit, text: unitText(options.service, config), mode: 0o644 },
    { path: config, text: configText(options), mode: 0o644 },
    { path: script, text: scriptText(options), mode: 0o755 },
  ];
}

function unitText(service: string, config: string): string {
  const run = `/run/${service}-keepalived`;
  return `${WRITTEN_BY}
[Unit]
Description=Lattice floating address
# It stops first, so the address moves before the node goes down.
After=${service}.service
PartOf=${service}.service

[Service]
Type=exec
ExecStart=/usr/sbin/keepalived --dont-fork --vrrp --use-file ${config} --pid ${run}/main.pid --vrrp_pid ${run}/vrrp.pid
RuntimeDirectory=${service}-keepalived
# Only the main process gets SIGTERM, so that the script can reset the connections.
KillMode=mixed
Restart=always
RestartSec=5
# Advertisements must go out on a busy machine, or a second node takes the address.
Nice=-10
ProtectSystem=full
ProtectHome=yes
NoNewPrivileges=yes

[Install]
WantedBy=${service}.service
`;
}

/** See keepalived.conf(5). */
function configText({ service, address, networkInterface }: KeepalivedOptions): string {
  const script = `\${_PWD}/${service}-keepalived.sh`;
  return `${WRITTEN_BY}
global_defs {
  # Refuses to run a script as root if another user can change it.
  enable_script_security
  script_user root
  dynamic_interfaces
}

# One run decides, and the script retries by itself. A count of failed runs would depend on keepalived's version:
# slow runs overlap up to 2.3.2, but not from 2.3.3 on.
vrrp_script lattice_health {
  script "${script} health"
  user nobody
  interval 1
  timeout 7
  fall 1
  rise 2
  init_fail
}

# A node that reaches no other yields to one that does. The last node running keeps the address.
vrrp_script lattice_peers {
  script "${script} peers"
  user nobody
  interval 2
  timeout 3
  fall 3
  rise 1
  weight -50
}

vrrp_instance lattice {
  interface ${networkInterface}
  version 3
  virtual_router_id ${Number(address.split('.')[3]) || 255}
  # All nodes have the same priority, so one that returns does not take the address back.
  state BACKUP
  priority 100
  # A dead holder is replaced after 2.5 seconds.
  advert_int 0.7
  # Corrects the clients' ARP caches after two nodes have both held the address.
  higher_prio_send_advert true
  garp_master_delay 1
  garp_lower_prio_delay 1
  garp_master_refresh 10
  virtual_ipaddress {
    ${address}/32 label ${FLOATING_LABEL}
  }
  track_script {
    lattice_health
    lattice_peers
  }
  notify_master "${script} gained"
  notify_backup "${script} lost"
  notify_fault "${script} lost"
  notify_stop "${script} lost"
}
`;
}

function scriptText({ address, checkPort }: KeepalivedOptions): string {
  return String.raw`#!/bin/bash
${WRITTEN_BY}
PATH=/usr/sbin:/usr/bin:/sbin:/bin
address=${address}

# Requests $1 from the node, waits up to $2 seconds, and leaves the rest of its response on descriptor 3.
ask() {
  exec 3<>/dev/tcp/127.0.0.1/${checkPort} && printf 'GET /%s/%s HTTP/1.0\r\n\r\n' $address "$1" >&3 &&
    read -r -t "$2" -u 3 _ code _ && [ "$code" = 200 ]
} 2>/dev/null

case $1 in
health)
  # The holder keeps the address through a pause of under four seconds, or two refusals in a row.
  for retries in 2 1 0; do
    ask health 4 && exit 0
    [ $retries -gt 0 ] && [ $SECONDS -lt 4 ] && [ -n "$(ip -o address show to $address)" ] || exit 1
    sleep 1
  done
  ;;
# Ends within its interval, so that no run is skipped.
peers) ask peers 1.8 ;;
lost)
  # Resets this machine's connections, even if the node is frozen. The kernel sends only from a local address, hence the route.
  [ -z "$(ip -o address show to $address)" ] && [ -n "$(ss -Htn src $address)" ] || exit 0
  ip route replace local $address dev lo
  ss -HKtn src $address >/dev/null
  ip route delete local $address dev lo
  ;;
gained)
  # Resets the previous holder's connections, as CTDB's "tickle ACK" does. A client answers an out-of-window ACK with a valid
  # one (RFC 9293, 3.10.7.4), and this kernel, which has no such connection, answers that with a reset.
  ask connections 2 && timeout 30 perl -MSocket -e '
    my $own = inet_aton(shift);
    my @all = map { /^(\d{1,5}) (\d+\.\d+\.\d+\.\d+) (\d{1,5})$/a ? [$1, inet_aton($2), $3] : () } <STDIN>;
    socket(my $raw, AF_INET, SOCK_RAW, 6) or die $!;
    for my $pause (0.1, 1, 2, 4) {
      select(undef, undef, undef, $pause);
      bind($raw, pack_sockaddr_in(0, $own)) or exit;
      for (@all) {
        my ($port, $client, $client_port) = @$_;
        my $ack = pack("nnNNnnnn", $port, $client_port, 0, 0, 0x5010, 1024, 0, 0);
        my $sum = unpack("%32n*", $own . $client . pack("nn", 6, 20) . $ack);
        substr($ack, 16, 2) = pack("n", 0xffff - $sum % 0xffff);
        send($raw, $ack, 0, pack_sockaddr_in(0, $client));
      }
    }' $address <&3
  ;;
esac
`;
}
