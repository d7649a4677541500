import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { KEY_CREDENTIAL } from '../../../core/base/files/index.ts';

export const WRITTEN_BY = '# Written by `lattice service install`.';

export interface UnitOptions {
  user: string;
  command: readonly string[];
  dataDir: string;
  /** The encryption key. systemd reads it, so the service's user needs no access. */
  keyFile?: string | undefined;
  /** Paths that the service reads. They stay visible even in a home or temporary folder. */
  readOnlyPaths: readonly string[];
  /** Whether the service may open serial ports. */
  serial?: boolean | undefined;
  /** Whether this is the Debian package's service. */
  isPackaged?: boolean;
}

/** By major number, since systemd cannot resolve the name of a driver that is not loaded yet. */
const SERIAL_PORTS = `# Serial ports: ttyS, ttyACM, ttyUSB and ttyAMA.
SupplementaryGroups=dialout
DevicePolicy=closed
${[4, 166, 188, 204].map((major) => `DeviceAllow=char-${major} rw`).join('\n')}`;

export const WATCHDOG_LINES = `# Restarts a hung node. Its pings come from a child process, systemd-notify.
# Not WatchdogSec: the node arms the watchdog itself, and only if this systemd will receive its pings.
Environment=WATCHDOG_USEC=120000000
NotifyAccess=all
# Not SIGABRT, whose core dump would hold the keys and could fill the disk.
WatchdogSignal=SIGKILL
`;

/** The packaged service's standard output: empty until the node is ready, and readable only by root. */
export const BANNER_FILE = '/run/lattice.banner';

const packagedLines = (user: string, dataDir: string): string => `# Takes over files that were restored or copied in.
ExecStartPre=-+/bin/chown -R ${user}: ${dataDir}/
# Shows \`lattice serve\` when the node is ready.
ExecStopPost=+/bin/rm -f ${BANNER_FILE}
StandardOutput=file:${BANNER_FILE}
StandardError=journal
# For scheduled backups.
ReadWritePaths=-/mnt -/media -/var/backups
`;

/** See systemd.exec(5). Throws USAGE. */
export function unitText({ user, command, dataDir, keyFile, readOnlyPaths, serial, isPackaged }: UnitOptions): string {
  const unsafe = [...command, ...readOnlyPaths, dataDir, keyFile ?? ''].find((word) =>
    /[\p{Cc}"'\\$]|^\/.*:/u.test(word),
  );
  if (unsafe !== undefined) {
    throw new LatticeError(
      'USAGE',
      `${JSON.stringify(unsafe)} cannot be used in a unit: avoid quotes, colons, \\, $ and control characters.`,
    );
  }
  // LoadCredential= takes the rest of the line as the path, without quotes.
  const credential = keyFile === undefined ? '' : `LoadCredential=${KEY_CREDENTIAL}:${keyFile.replaceAll('%', '%%')}\n`;
  return `${WRITTEN_BY} Put changes in a drop-in, with \`systemctl edit\`.
[Unit]
Description=Lattice node
Wants=network-online.target
After=network-online.target
RequiresMountsFor=${quoted(dataDir)}
${isPackaged ? 'ConditionPathExists=/usr/bin/lattice\n' : ''}StartLimitIntervalSec=0

[Service]
Type=exec
User=${user}
ExecStart=${command.map(quoted).join(' ')}
${credential}${isPackaged ? packagedLines(user, dataDir) : ''}SyslogIdentifier=lattice
Restart=always
RestartSec=5
# The node was removed from its site, or refuses its data folder.
RestartPreventExitStatus=${EXIT.refused}
${WATCHDOG_LINES}LimitNOFILE=65536
# Not 0077: before version 250, systemd applies this to the folders above a bind mount, which the service must be able to enter.
UMask=0066

ProtectSystem=strict
ProtectHome=tmpfs
PrivateTmp=yes
BindReadOnlyPaths=${readOnlyPaths.map(quoted).join(' ')}
BindPaths=${quoted(dataDir)}

NoNewPrivileges=yes
CapabilityBoundingSet=
${serial ? SERIAL_PORTS : 'PrivateDevices=yes'}
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
# Netlink lists the network interfaces.
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
LockPersonality=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
# Node.js probes for optional system calls. Its JIT compiler rules out MemoryDenyWriteExecute.
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
`;
}

function quoted(word: string): string {
  return /^[\w./:-]+$/.test(word) ? word : `"${word.replaceAll('%', '%%')}"`;
}
