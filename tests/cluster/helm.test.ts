// Installs the Helm chart with real Helm, a real API server and the real StatefulSet controller, and runs its pods as
// processes (see support/kubernetes/). `npm run bench -- kubernetes` adds the restores, and measures pauses.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, after, before, describe, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { underLoad } from '../support/kubernetes/load.ts';
import type { StatefulSet } from '../support/kubernetes/objects.ts';
import { type Kubernetes, Release, chart, chartOf, productionValues, startKubernetes } from '../support/kubernetes/release.ts';
import { blocksOf } from '../support/manual.ts';
import { unless } from '../support/programs.ts';
import { previousRelease, releasedProgram } from '../support/released.ts';
import { isSoak } from '../support/tier.ts';

const load = { writers: 1, restMs: 200 };

const render = (...args: string[]): string =>
  execFileSync('helm', ['template', 'store', chart, '--set=auth.generate=false', ...args], { encoding: 'utf8' });

function temporaryDirectory(t: TestContext): string {
  const directory = fs.mkdtempSync(path.join(tmpdir(), 'distrokv-chart-'));
  t.after(() => fs.rmSync(directory, { recursive: true }));
  return directory;
}

test('invalid values are rejected with a message that names them', { skip: unless('helm') }, () => {
  const cases = {
    'members=0': /members.*(minimum|greater than or equal to 1)/,
    'members=16': /members.*(maximum|less than or equal to 15)/,
    'image.tag=20260301120000123': /image.tag has more digits/,
    'member=5': /additional propert.*member/i,
    'storage.size=10GB': /storage.size: 10GB is not a Kubernetes quantity/,
    'backup.to=gs://bucket': /backup.to: gs:\/\/bucket is neither/,
    'backup.to=/backups': /backup.to: \/backups is on no shared volume/,
    'args={--initial-cluster-state=existing}': /args: remove --initial-cluster-state,/,
    'tls.peerSecret=peer,tls.certManager.peer=true': /tls.peerSecret and tls.certManager.peer both provide/,
    'restoreFrom.snapshot=a.db': /copies.claim, which is not set/,
  };
  for (const [setting, message] of Object.entries(cases))
    assert.match(spawnSync('helm', ['template', 'store', chart, `--set=${setting}`], { encoding: 'utf8' }).stderr, message);
});

test('a rendering without access to the cluster needs a choice of authentication', { skip: unless('helm') }, () => {
  const renderWith = (...args: string[]) => spawnSync('helm', ['template', 'store', chart, ...args], { encoding: 'utf8' });
  assert.match(renderWith().stderr, /cannot generate a password.*auth\.secret.*auth\.generate/);
  assert.match(renderWith('--set=auth.secret=own').stdout, /root-password-file/);
  for (const choice of ['tls.clientSecret=own', 'tls.certManager.client=true', 'auth.generate=false'])
    assert.equal(renderWith(`--set=${choice}`).stderr, '', choice);
});

test('the audit log is off by default, and is kept on the volume of each member', { skip: unless('helm') }, () => {
  assert.doesNotMatch(render(), /audit/);
  assert.match(render('--set=auditLog.enabled=true'), /- --audit-log-dir=\/data\/audit\n[^]*mountPath: \/data\b/);
});

test('the probes that restart a member wait 15 s for its response', { skip: unless('helm') }, () => {
  // Kubernetes' default is 1 s.
  for (const probe of ['startupProbe', 'livenessProbe'])
    assert.match(render(), new RegExp(`${probe}:\\n( {12}.*\\n)* {12}timeoutSeconds: 15\\n`));
});

test('numbers keep their digits', { skip: unless('helm') }, () => {
  const output = render('--set-json=image.tag=20260301', '--set-json=args=["--quota-backend-bytes",8589934592]');
  assert.match(output, /"distrokv:20260301"[^]*- "8589934592"/);
});

test('an installation that restores a backup does not create an empty cluster', { skip: unless('helm') }, () => {
  const restoring = '--set=restore=true,backup.to=s3://backups/mistyped';
  assert.match(render(restoring), /bootstrap: false/);
  const explicit = render(restoring, '--set=bootstrap=true');
  assert.match(explicit, /bootstrap: true/);
  assert.doesNotMatch(explicit, /helm.sh\/hook/, 'kubectl would apply a hook as an ordinary object');
});

test('as a dependency, the chart shares no templates or names with its parent', { skip: unless('helm') }, (t) => {
  const parent = temporaryDirectory(t);
  const dependencies = [{ name: 'distrokv', version: '*', condition: 'distrokv.enabled' }];
  fs.cpSync(chart, path.join(parent, 'charts/distrokv'), { recursive: true });
  fs.mkdirSync(path.join(parent, 'templates'));
  fs.writeFileSync(path.join(parent, 'templates/_helpers.tpl'), '{{ define "labels" }}app: shop{{ end }}');
  fs.writeFileSync(path.join(parent, 'Chart.yaml'), JSON.stringify({ apiVersion: 'v2', name: 'parent', version: '1.0.0', dependencies }));
  const input = JSON.stringify({ distrokv: { ...productionValues, enabled: true, fullnameOverride: 'store' } });
  const output = execFileSync('helm', ['template', 'shop', parent, '--values=-'], { encoding: 'utf8', input });
  assert.match(output, /serviceName: store-members/);
  assert.doesNotMatch(output, /shop/);
});

const needsLinux = process.platform !== 'linux' && 'the pods need Linux';

test('the CronJob deletes only its own older snapshots, and only after a verified one', { skip: needsLinux || unless('helm') }, (t) => {
  const claim = temporaryDirectory(t);
  const others = ['20200101T000000Z.db', 'ns_store-2_20200101T000000Z.db', 'upload.part', 'z.db'];
  const own = ['ns_store_29980101T000000Z.db', 'ns_store_29990101T000000Z.db'];
  for (const name of [...others, ...own, `${own[0]}.part`]) fs.writeFileSync(path.join(claim, name), '');
  const values = '--set=copies.claim=copies,copies.keep=2,nodeSelector.pool=db,tolerations[0].key=db';
  const job = render('--namespace=ns', values, '--show-only=templates/snapshot-cronjob.yaml');
  assert.match(job, /activeDeadlineSeconds: 3600[^]*"pool":"db"[^]*"key":"db"[^]*"memory":"1Gi"/);
  const script = /- \|\n([^]*?)volumeMounts:/.exec(job)?.[1]?.replaceAll('/copies', '.') ?? assert.fail(job);
  const filesAfter = (verdict: number): Set<string> => {
    const stubs = `date() { echo 20260301T000000Z; }; distrokv() { if [ $2 = save ]; then touch $3; else return ${verdict}; fi; }`;
    assert.equal(spawnSync('sh', ['-ec', `${stubs}\n${script}`], { cwd: claim }).status, verdict);
    return new Set(fs.readdirSync(claim));
  };
  assert.deepEqual(filesAfter(1), new Set([...others, ...own]));
  assert.deepEqual(filesAfter(0), new Set([...others, own[1], 'ns_store_20260301T000000Z.db']));
});

const skip = needsLinux || unless('helm', 'kube-apiserver', 'kube-controller-manager');

describe('on a Kubernetes control plane', { skip, timeout: 800_000 }, () => {
  const released = isSoak && skip === false ? releasedProgram(previousRelease) : { missing: skip };
  let kubernetes: Kubernetes;
  before(async () => {
    const programOf = (image: string): string | undefined =>
      image.endsWith(':previous') && 'program' in released ? released.program : undefined;
    kubernetes = await startKubernetes({ dnsDelayMs: 1500, volumeDelayMs: 1500, programOf });
  });
  after(() => kubernetes[Symbol.asyncDispose]());

  test('a release with TLS and authentication is resized, is rolled back, loses a volume, and saves a snapshot', async () => {
    await using release = await Release.prepare(kubernetes, 'production');
    await release.install(productionValues);
    assert.match(await release.pod(1).exec('distrokv', 'auth', 'status', '--command-timeout=60s'), /Authentication Status: true/);
    await underLoad(release.client, load, async () => {
      await release.upgrade('members=5');
      await release.upgrade('members=3');
      assert.equal(release.pods.length, 5, 'a change of size restarted a pod');
      await release.loseVolumes(0);
    });
    assert.match(await release.saveSnapshot(), /^production_store_\d{8}T\d{6}Z\.db$/);
    await release.rollback(1);
    assert.match(await release.membersFile(), /bootstrap: false/);
    await release.uninstall();
    await assert.rejects(release.membersFile(), /not found/);
  });

  test('a new release gets a root password and keeps it, and one that exists without a password gets none', async () => {
    await using release = await Release.prepare(kubernetes, 'generated');
    const anonymous = createClient({ endpoints: ['http://store-0.store-members.generated.svc:2379'], requestTimeoutMs: 60_000 });
    const expectClosed = async (): Promise<void> => {
      await release.client.put('key', 'value');
      await assert.rejects(anonymous.put('key', 'other'), /user name is empty/);
    };
    await release.install({ members: 1 });
    await expectClosed();
    assert.match(await release.pod(0).exec('distrokv', 'get', 'key', '--command-timeout=60s'), /value/);
    await release.upgrade('podLabels.restart=now');
    await release.uninstall({ keepVolumes: true });
    await release.install({ members: 1 });
    await expectClosed();
    await anonymous.close();

    await using open = await Release.prepare(kubernetes, 'open');
    const hasPassword = async (): Promise<boolean> =>
      (await kubernetes.plane.helm('get', 'manifest', 'store', '--namespace=open')).includes('--root-password-file');
    await open.install({ members: 1, auth: { generate: false } });
    await open.upgrade('auth.generate=true');
    assert.equal(await hasPassword(), false);
    await open.uninstall({ keepVolumes: true });
    await open.install({ members: 1 });
    assert.equal(await hasPassword(), false);
  });

  test('a failed upgrade removes no member, and a rollback does not return to the restore Job', async () => {
    await using release = await Release.prepare(kubernetes, 'guarded');
    const helm = (...args: string[]): Promise<string> => kubernetes.plane.helm(...args, '--namespace=guarded');
    const upgrade = (settings: string): Promise<string> => helm('upgrade', 'store', chart, '--reuse-values', `--set=${settings}`);
    // Only the objects matter here. The missing Secret keeps every pod from starting.
    await helm(
      'install',
      'store',
      chart,
      '--set=backup.keySecret=missing,storage.size=1.5Gi,copies.claim=copies,restoreFrom.snapshot=a.db',
    );
    await upgrade('restoreFrom.snapshot=');
    await assert.rejects(helm('rollback', 'store', '1'), /sets restoreFrom and would stop all members/);
    const { spec } = await kubernetes.plane.call<StatefulSet>('GET', '/apis/apps/v1/namespaces/guarded/statefulsets/store');
    assert.equal(spec.replicas, 3);
    await helm('rollback', 'store', '2');
    await assert.rejects(upgrade('members=1,storage.size=2Gi'), /storage.size cannot change/);
    await assert.rejects(upgrade('members=1,storage.className=fast'), /storage.className cannot change/);
    await assert.rejects(upgrade('image.tag=0.1.0'), /this chart needs DistroKV 0.2.0 or later/);
    await assert.rejects(upgrade('tls.peerSecret=peer'), /TLS on the peer port cannot be switched/);
    await assert.rejects(upgrade('fullnameOverride=other'), /fullnameOverride cannot change/);
    await assert.rejects(upgrade('members=1,podLabels.team=not valid'), /"not valid"/);
    assert.match(await release.membersFile(), /store-2=/);

    const [advised = ''] = blocksOf('operations/disaster-recovery', 'When most disks are lost');
    const [, ...args] = advised.trim().split(' ');
    await helm(...args.map((arg) => (arg === 'deploy/helm/distrokv' ? chart : arg)));
    assert.match(await release.membersFile(), /restore: true/);
  });

  if (!isSoak) return;

  test(
    'an installation of the previous release is upgraded with its values, and rolled back, one pod at a time',
    { skip: 'missing' in released && released.missing },
    async () => {
      await using release = await Release.prepare(kubernetes, 'earlier');
      await release.install({ image: { tag: 'previous' }, copies: { claim: 'copies' } }, chartOf(kubernetes, previousRelease));
      await underLoad(release.client, load, async () => {
        await release.upgrade('image.tag=next', 'args={--hold-feature-level}');
        await release.rollback(1);
        await release.upgrade('image.tag=next');
        // The new member needs the same generated secret as the others, so this also shows that an upgrade keeps it.
        await release.upgrade('members=4');
      });
      assert.deepEqual(
        release.pods.slice(9).map(({ pod }) => pod.metadata.name),
        ['store-2', 'store-1', 'store-0', 'store-3'],
      );
    },
  );
});
