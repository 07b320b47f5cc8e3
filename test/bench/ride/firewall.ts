import { execFileSync } from 'node:child_process';

export type MemberPorts = { readonly client: number; readonly peer: number };

/**
 * Drops packets between members on arrival, so that no sender notices. All members have one
 * address, so the group of the process tells which one has dialed. That group and the connection's
 * mark have the number of the member's peer port.
 */
export class Firewall implements Disposable {
  /** A command prefix that lets the firewall recognize the member's connections. */
  static runBy({ peer }: MemberPorts): readonly string[] {
    return ['setpriv', `--regid=${peer}`, '--clear-groups', '--pdeathsig=KILL'];
  }

  constructor(members: readonly MemberPorts[]) {
    const toMembers = `tcp dport { ${members.flatMap(({ client, peer }) => [client, peer]).join()} }`;
    nft([
      'add table ride',
      'add chain ride leaving { type filter hook output priority 0; }',
      'add chain ride arriving { type filter hook input priority 0; }',
      ...members.map(
        ({ peer }) => `add rule ride leaving skgid ${peer} ${toMembers} ct mark set ${peer}`,
      ),
    ]);
  }

  /** Cuts both directions of the connections that these members dial to these ports. */
  cut(dialers: readonly MemberPorts[], ports: readonly number[]): void {
    const rule = `add rule ride arriving ct mark { ${dialers.map(({ peer }) => peer).join()} }`;
    nft(['sport', 'dport'].map((end) => `${rule} tcp ${end} { ${ports.join()} } drop`));
  }

  heal(): void {
    nft(['flush chain ride arriving']);
  }

  [Symbol.dispose](): void {
    nft(['delete table ride']);
  }
}

function nft(commands: readonly string[]): void {
  execFileSync('nft', [commands.join('; ')]);
}
