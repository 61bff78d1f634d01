// A Helm release of the chart in its own namespace, with the operations that the docs describe. Each operation resolves
// once the pods and the membership have converged. The chart test and the `kubernetes` benchmark both use it.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { type Client, createClient } from '@distrokv/client';
import { repository } from '../cluster.ts';
import { issueCertificates } from './cert-manager.ts';
import { Containers } from './containers.ts';
import { ControlPlane } from './control-plane.ts';
import { Kubelet, type KubeletOptions, type RunningPod } from './kubelet.ts';
import type { CronJob, DataObject, Job, KubernetesObject, StatefulSet } from './objects.ts';
import { waitUntil } from '../wait.ts';

const CHART_PATH = 'deploy/helm/distrokv';
export const chart: string = path.join(repository, CHART_PATH);
const NAME = 'store';
const PASSWORD = 'a password with $pecial "characters"';

/** The values of a production release: TLS on both ports, authentication, encrypted backups and snapshots. */
export const productionValues: object = {
  tls: { certManager: { client: true, peer: true } },
  auth: { secret: 'root' },
  backup: { to: '/backups', keySecret: 'backup-key' },
  extraVolumes: [{ name: 'backups', persistentVolumeClaim: { claimName: 'backups' } }],
  extraVolumeMounts: [{ name: 'backups', mountPath: '/backups' }],
  copies: { claim: 'copies' },
  serviceAccount: { create: true, annotations: { 'eks.amazonaws.com/role-arn': 'arn:aws:iam::111122223333:role/backups' } },
  imagePullSecrets: [{ name: 'registry' }],
  podMonitor: { enabled: true },
  networkPolicy: { enabled: true },
};

export interface Kubernetes extends AsyncDisposable {
  readonly containers: Containers;
  readonly plane: ControlPlane;
  readonly kubelet: Kubelet;
}

export async function startKubernetes(options: KubeletOptions): Promise<Kubernetes> {
  const containers = new Containers();
  try {
    const plane = await ControlPlane.start(containers);
    const kubelet = await Kubelet.start(containers, plane, options);
    const stop = async (): Promise<void> => {
      await kubelet[Symbol.asyncDispose]();
      await containers[Symbol.asyncDispose]();
    };
    return { containers, plane, kubelet, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await containers[Symbol.asyncDispose]();
    throw error;
  }
}

/** Extracts the chart of an earlier commit, and returns its directory. */
export function chartOf({ containers }: Kubernetes, commit: string): string {
  const directory = containers.volume(`chart-${commit}`);
  execFileSync('tar', ['-x', '-C', directory], { input: execFileSync('git', ['archive', commit, CHART_PATH], { cwd: repository }) });
  return path.join(directory, CHART_PATH);
}

export class Release implements AsyncDisposable {
  readonly #kubernetes: Kubernetes;
  readonly #namespace: string;
  readonly #core: string;
  #client: Client | undefined;

  /** Creates a namespace that enforces the restricted Pod Security Standard, with what `productionValues` refers to. */
  static async prepare(kubernetes: Kubernetes, namespace: string): Promise<Release> {
    const { plane } = kubernetes;
    const release = new Release(kubernetes, namespace);
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await plane.call('POST', '/api/v1/namespaces', { metadata: { name: namespace, labels } });
    const secrets = { root: { password: `${PASSWORD}\n` }, 'backup-key': { 'backup.key': 'ab'.repeat(32) } };
    for (const [name, stringData] of Object.entries(secrets))
      await plane.call('POST', `${release.#core}/secrets`, { metadata: { name }, stringData });
    const spec = { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } };
    for (const name of ['backups', 'copies'])
      await plane.call('POST', `${release.#core}/persistentvolumeclaims`, { metadata: { name }, spec });
    return release;
  }

  private constructor(kubernetes: Kubernetes, namespace: string) {
    this.#kubernetes = kubernetes;
    this.#namespace = namespace;
    this.#core = `/api/v1/namespaces/${namespace}`;
  }

  /** A client of the first three members, which logs in as root. It exists once the release is installed. */
  get client(): Client {
    assert.ok(this.#client);
    return this.#client;
  }

  /** Every pod that has been started in the namespace, oldest first. */
  get pods(): RunningPod[] {
    return this.#kubernetes.kubelet.history.filter(({ pod }) => pod.metadata.namespace === this.#namespace);
  }

  /** Returns the latest pod with this ordinal. */
  pod(ordinal: number): RunningPod {
    const found = this.pods.findLast(({ pod }) => pod.metadata.name === `${NAME}-${ordinal}`);
    assert.ok(found, `pod ${ordinal} has not started`);
    return found;
  }

  async install(values: object, directory: string = chart): Promise<void> {
    const { containers, plane } = this.#kubernetes;
    const file = path.join(containers.volume(this.#namespace), 'values.json');
    fs.writeFileSync(file, JSON.stringify(values));
    await this.#helm('install', NAME, directory, `--values=${file}`);
    if (this.#client === undefined) {
      await issueCertificates(plane, this.#namespace);
      this.#client = await this.#connect();
    }
    await this.#converged();
  }

  /** Runs `helm upgrade --reuse-values`. Each setting is the argument of a `--set`. */
  async upgrade(...settings: readonly string[]): Promise<void> {
    await this.#helm('upgrade', NAME, chart, '--reuse-values', ...settings.map((setting) => `--set=${setting}`));
    await this.#converged();
  }

  async rollback(revision: number): Promise<void> {
    await this.#helm('rollback', NAME, String(revision));
    await this.#converged();
  }

  /** Returns the members file as the API server has it. */
  async membersFile(): Promise<string> {
    const { data } = await this.#kubernetes.plane.call<DataObject>('GET', `${this.#core}/configmaps/${NAME}-members`);
    return data?.['members'] ?? '';
  }

  /** Uninstalls the release and, by default, deletes the members' volumes. */
  async uninstall({ keepVolumes = false }: { readonly keepVolumes?: boolean } = {}): Promise<void> {
    const { plane } = this.#kubernetes;
    await this.#helm('uninstall', NAME);
    // No garbage collector runs, so the pods have to be deleted here. Even the pod of a finished Job protects its claims.
    const claims = `${this.#core}/persistentvolumeclaims?labelSelector=app.kubernetes.io/instance=${NAME}`;
    for (const url of [`${this.#core}/pods`, ...(keepVolumes ? [] : [claims])]) {
      await plane.call('DELETE', url);
      await waitUntil(`${url} is empty`, async () => (await plane.call<{ items: unknown[] }>('GET', url)).items.length === 0);
    }
  }

  /** Deletes the volumes and the pods with these ordinals, and waits until the StatefulSet has started new ones. */
  async deleteVolumes(...ordinals: readonly number[]): Promise<void> {
    const { plane } = this.#kubernetes;
    const deleted = ordinals.map((ordinal) => this.pod(ordinal));
    for (const ordinal of ordinals) await plane.call('DELETE', `${this.#core}/persistentvolumeclaims/data-${NAME}-${ordinal}`);
    await Promise.all(ordinals.map((ordinal) => plane.call('DELETE', `${this.#core}/pods/${NAME}-${ordinal}`)));
    await this.#until('the pods are replaced', () =>
      ordinals.forEach((ordinal) => assert.ok(!deleted.includes(this.pod(ordinal)), `pod ${ordinal} is not replaced`)),
    );
  }

  /** Like `deleteVolumes`, and also waits until the cluster has recovered. */
  async loseVolumes(...ordinals: readonly number[]): Promise<void> {
    await this.deleteVolumes(...ordinals);
    await this.#converged();
  }

  /** Runs the snapshot CronJob once, and returns the name of the file. */
  async saveSnapshot(): Promise<string> {
    const { plane } = this.#kubernetes;
    const batch = `/apis/batch/v1/namespaces/${this.#namespace}`;
    const { spec } = await plane.call<CronJob>('GET', `${batch}/cronjobs/${NAME}-copies`);
    const job = await plane.call<KubernetesObject>('POST', `${batch}/jobs`, {
      metadata: { generateName: 'copy-' },
      spec: spec.jobTemplate.spec,
    });
    await this.#jobsFinished();
    const { process } = this.pods.findLast(({ pod }) => pod.metadata.name.startsWith(job.metadata.name)) as RunningPod;
    return /Snapshot saved at \S+\/(\S+)/.exec(process.output)?.[1] as string;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.close();
  }

  #helm(...args: readonly string[]): Promise<string> {
    return this.#kubernetes.plane.helm(...args, `--namespace=${this.#namespace}`);
  }

  async #connect(): Promise<Client> {
    const { items } = await this.#kubernetes.plane.call<{ items: DataObject[] }>('GET', `${this.#core}/secrets`);
    const files = items.find(({ metadata }) => metadata.name === `${NAME}-client-tls`)?.data;
    const generated = items.find(({ metadata }) => metadata.name === `${NAME}-generated-auth`)?.data?.['password'];
    const pem = (name: string): Uint8Array => Buffer.from(files?.[name] ?? '', 'base64');
    return createClient({
      endpoints: [0, 1, 2].map((i) => `${files ? 'https' : 'http'}://${NAME}-${i}.${NAME}-members.${this.#namespace}.svc:2379`),
      ...(files && { tls: { ca: pem('ca.crt'), cert: pem('tls.crt'), key: pem('tls.key') } }),
      username: 'root',
      password: generated === undefined ? PASSWORD : atob(generated),
    });
  }

  /** Waits until the rollout is complete and the voters are exactly the pods, or, without pods, for the restore Job. */
  async #converged(): Promise<void> {
    const url = `/apis/apps/v1/namespaces/${this.#namespace}/statefulsets/${NAME}`;
    await this.#until('the rollout is complete', async () => {
      const { metadata, spec, status } = await this.#kubernetes.plane.call<StatefulSet>('GET', url);
      assert.equal(status.observedGeneration, metadata.generation);
      for (const count of ['replicas', 'updatedReplicas', 'readyReplicas'] as const) assert.equal(status[count] ?? 0, spec.replicas, count);
      if (spec.replicas === 0) return;
      const ordinals = Array.from({ length: spec.replicas }, (_, i) => i);
      for (const i of ordinals) assert.ok(this.pod(i).isReady, `pod ${i} is not ready`);
      const { members } = await this.client.memberList();
      const names = members.map(({ name, isLearner }) => (isLearner ? `${name} (learner)` : name));
      assert.deepEqual(
        names.sort(),
        ordinals.map((i) => `${NAME}-${i}`),
      );
    });
    await this.#jobsFinished();
  }

  #jobsFinished(): Promise<void> {
    return this.#until('the Jobs have succeeded', async () => {
      const { items } = await this.#kubernetes.plane.call<{ items: Job[] }>('GET', `/apis/batch/v1/namespaces/${this.#namespace}/jobs`);
      for (const { metadata, status } of items) assert.equal(status.succeeded, 1, `${metadata.name} has not succeeded`);
    });
  }

  /** Repeats `check` until it passes. Fails at once if a container has crashed, and adds the pods' logs to a timeout. */
  async #until(what: string, check: () => void | Promise<void>): Promise<void> {
    const { failures } = this.#kubernetes.kubelet;
    const hasEnded = async (): Promise<true> => {
      if (failures.length === 0) await check();
      return true;
    };
    await waitUntil(what, hasEnded, { retryOn: /./ }).catch((cause: unknown) => {
      const logs = this.pods.slice(-5).map(({ pod, process }) => `--- ${pod.metadata.name}\n${process.output.slice(-4000)}`);
      throw new Error(`${String(cause)}\n${logs.join('\n')}`, { cause });
    });
    if (failures.length > 0) assert.fail(failures.join('\n'));
  }
}
