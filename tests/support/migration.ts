// Runs the commands of docs/guides/migrating-from-etcd.md for the members of a new cluster.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { Distrokv, freePorts, outputOf, repository, temporaryDirectory } from './cluster.ts';

const guide = fs.readFileSync(`${repository}/docs/guides/migrating-from-etcd.md`, 'utf8').replaceAll('\\\n', '');
const commands = [...guide.matchAll(/^ *distrokv (.*\$[A-Z].*?)(?: &&)?$/gm)].map(([, command = '']) => command);
/** The text that identifies the command of each step. */
const STEPS = {
  dryRun: '--dry-run',
  copy: '--initial-cluster',
  server: 'server ',
  join: 'existing',
  fence: '--fence',
  unfence: '--unfence',
} as const;

export class GuidedMigration implements AsyncDisposable {
  readonly directory: string = temporaryDirectory();
  readonly endpoints: readonly string[];
  readonly #from: readonly string[];
  readonly #peerUrls: readonly string[];
  readonly #processes: Distrokv[] = [];

  static async create(from: readonly string[], size: number): Promise<GuidedMigration> {
    const addresses = (await freePorts(2 * size)).map((port) => `127.0.0.1:${port}`);
    return new GuidedMigration(from, addresses.slice(0, size), addresses.slice(size));
  }

  private constructor(from: readonly string[], endpoints: readonly string[], peers: readonly string[]) {
    this.#from = from;
    this.endpoints = endpoints;
    this.#peerUrls = peers.map((peer) => `http://${peer}`);
  }

  start(step: keyof typeof STEPS, member = 0, ...flags: readonly string[]): Distrokv {
    const variables: Record<string, string | undefined> = {
      $ETCD: this.#from.join(),
      $NAME: `n${member}`,
      $DATA: `${this.directory}/n${member}`,
      $CLUSTER: this.#peerUrls.map((url, i) => `n${i}=${url}`).join(),
      $PEER_URL: this.#peerUrls[member],
      $CLIENT_URL: `http://${this.endpoints[member]}`,
    };
    const command = commands.find((each) => each.includes(STEPS[step])) ?? assert.fail(`the guide has no command for ${step}`);
    const timeout = command.startsWith('server ') ? [] : ['--command-timeout=60s'];
    const started = new Distrokv([...command.split(/ +/).map((word) => variables[word] ?? word), ...timeout, ...flags]);
    this.#processes.push(started);
    return started;
  }

  /** Fences etcd, and starts each member when its copy has cut over. */
  async cutOver(copies: readonly Distrokv[]): Promise<void> {
    await outputOf(this.start('fence'));
    await Promise.all(copies.map((copy, i) => outputOf(copy).then(() => this.start('server', i).waitForOutput('ready to serve'))));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.kill()));
    fs.rmSync(this.directory, { recursive: true, force: true });
  }
}
