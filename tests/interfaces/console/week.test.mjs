// A week of releases by people who use only the console, in the namespace `prod`. Each step builds on those before it.
// It runs on the reference deployment, in the language $LOCALE, and without the node $NODE_DOWN if that is set.
// With $SCREENSHOTS, each inspected page is written there.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ADMIN_PASSWORD, fault, HERE, installed, launch, logIn, press, PROXY } from './deployment.mjs'
import { LONG, until } from './rig.mjs'

const { LOCALE, NODE_DOWN, SCREENSHOTS } = process.env
const AXE = readFileSync(installed.resolve('axe-core/axe.min.js'), 'utf8')
const PASSWORD = 'test-password', WINDOW = { width: 1280, height: 800 }

const yaml = (pool, timeout = 3) => `db:\n  pool: ${pool}\n  password: hush-hush\nhttp:\n  timeout: ${timeout}\n`
const follow = (tab, name) => tab.locator('main').getByRole('link', { name }).first().click()
const sees = (tab, text) => tab.getByText(text).filter({ visible: true }).first().waitFor()

// A browser, and the tabs of an administrator, of the developer ann and of the reviewer bob.
class Team {
  followed = new Set()
  scriptErrors = []

  // Chooses the text of this run's language.
  say = (english, chinese) => this.locale === 'zh-CN' ? chinese : english

  async start(t, locale) {
    t.after(() => this.browser?.close())
    Object.assign(this, { locale, base: PROXY, token: await logIn('nacos', ADMIN_PASSWORD) })
    for (const [username, role] of [['ann', 'developers'], ['bob', 'leads'], ['sentinel', 'programs']]) {
      await this.post('/v1/auth/users', { username, password: PASSWORD })
      await this.post('/v1/auth/roles', { username, role })
      await this.post('/v1/auth/permissions', { role, resource: '*:*:*', action: 'rw' })
    }
    this.token = await logIn('sentinel', PASSWORD)
    const others = Array.from({ length: 40 }, (_, number) => `service-${number}.yaml`)
    await Promise.all(['orders.yaml', 'orders-prod.yaml', 'pay.yaml', 'records.yaml', ...others].map(id => this.publish(id, yaml(10))))

    if (NODE_DOWN) {
      await fault(`kill/${NODE_DOWN}`)
      await until('the others have a leader', async () => Boolean(await this.publish('pay.yaml', yaml(10))))
    }

    this.browser = await launch()
    for (const name of ['nacos', 'ann', 'bob']) this[name] = await this.signIn(name)
  }

  async post(path, fields, headers) {
    const query = this.token ? `?accessToken=${this.token}` : ''
    const answer = await fetch(this.base + path + query, { method: 'POST', body: new URLSearchParams(fields), headers })
    const text = await answer.text()
    assert.equal(answer.status, 200, text)
    return text
  }

  publish = (dataId, content, tenant = 'prod') => this.post('/v1/cs/configs', { tenant, group: 'SHOP', dataId, content, type: 'yaml' })
  served = async id => (await fetch(`${this.base}/v1/cs/configs?consistency=strong&tenant=prod&group=SHOP&dataId=${id}&accessToken=${this.token}`)).text()
  open = (tab, page) => tab.goto(`${this.base}/ui/${page}`)
  openFile = (tab, id, more = '') => this.open(tab, `config?ns=prod&group=SHOP&id=${id}${more}`)

  async signIn(name) {
    const tab = await this.browser.newPage({ locale: this.locale, viewport: WINDOW })
    tab.setDefaultTimeout(LONG)
    tab.on('pageerror', error => this.scriptErrors.push(error.message))
    await this.open(tab, 'sign-in?to=configs%3Fns%3Dprod')
    await tab.locator('[name=username]').fill(name)
    await tab.locator('[name=password]').fill(name === 'nacos' ? ADMIN_PASSWORD : PASSWORD)
    await tab.keyboard.press('Enter')
    await tab.waitForURL(/configs\?ns=prod/)
    return tab
  }

  // The page is accessible, fits a phone, and masks its secrets. Each of its links works, and stays in the namespace.
  async inspect(tab, name) {
    if (SCREENSHOTS) await tab.screenshot({ path: join(SCREENSHOTS, `week-${name}-${this.locale}.png`), fullPage: true })
    const found = await tab.evaluate(`${AXE}; axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'] })`)
    assert.deepEqual(found.violations.flatMap(({ id, nodes }) => nodes.map(node => `${id}: ${node.html}`)), [], name)
    await tab.setViewportSize({ width: 320, height: 640 })
    assert.equal(await tab.evaluate('document.documentElement.scrollWidth'), 320, name)
    await tab.setViewportSize(WINDOW)
    if (!tab.url().includes('edit-config')) assert.doesNotMatch(await tab.content(), /hush/, name)

    for (const link of await tab.locator(':is(main, dialog) a[href], a.brand').evaluateAll(all => all.map(it => it.href))) {
      if (this.followed.has(link)) continue
      this.followed.add(link)
      assert.ok(link.startsWith(this.base), link)
      const answer = await tab.request.get(link)
      assert.equal(answer.status(), 200, link)
      if (link.includes('export-configs')) continue
      assert.equal((await answer.text()).match(/<option value="([^"]*)" selected/)?.[1], 'prod', link)
    }
  }

  async typeAndReview(tab, content) {
    await tab.locator('.cm-content').press('Control+a')
    await tab.keyboard.insertText(content)
    await press(tab, this.say('Review changes', '查看差异'))
    await tab.locator('#review [name=seen]').waitFor()
  }

  // Returns the address of the proposal.
  async propose(tab, verb = this.say('Propose', '提交审批')) {
    await press(tab, verb)
    await sees(tab.locator('#standing'), this.say('Nothing is published yet', '尚未发布'))
    return tab.url()
  }

  async approve(proposal, percent = '', verb = this.say('Approve', '批准')) {
    await this.bob.goto(proposal)
    await follow(this.bob, verb)
    await this.bob.locator('[name=percent]').fill(percent)
    await press(this.bob, verb)
    await sees(this.bob.locator('#standing'), this.say('Approved', '已批准'))
    assert.equal(await this.bob.getByText(this.say('runs as a gray release', '正在对')).count(), percent ? 1 : 0)
  }

  async release(id, content, percent) {
    await this.open(this.ann, `edit-config?ns=prod&group=SHOP&id=${id}`)
    await this.typeAndReview(this.ann, content)
    await this.approve(await this.propose(this.ann), percent)
  }
}

const WEEK = {
  async 'the actions of a long list need no scrolling, and a star finds names by their start'(team, { ann, say }) {
    for (const name of [say('Export', '导出'), say('Clone', '克隆'), say('Compare', '对比')]) {
      assert.ok((await ann.getByRole('link', { name }).first().boundingBox()).y < WINDOW.height / 2, name)
    }
    const finds = names => until(`${names} are found`, async () => (await ann.locator('tbody .name').allInnerTexts()).join() === names)
    await ann.getByRole('searchbox').fill('Ord*')
    await finds('orders-prod.yaml,orders.yaml')
    await team.inspect(ann, 'search')
    for (const serviceName of ['orders', 'records']) await team.post('/v1/ns/service', { namespaceId: 'prod', serviceName })
    await team.open(ann, 'services?ns=prod&q=ord*')
    await finds('orders')
  },

  async 'an address leads to what it listens to'(team, { ann, say }) {
    const md5 = createHash('md5').update(yaml(10)).digest('hex')
    const listened = ['orders.yaml', 'pay.yaml'].map(id => `${id}\x02SHOP\x02${md5}\x02prod\x01`).join('')
    const poll = () => team.post('/v1/cs/configs/listener', { 'Listening-Configs': listened }, { 'Long-Pulling-Timeout': '30000' })
    // It ends with the first change, or with the node.
    const listen = () => poll().then(changed => changed.trim() || listen(), () => {})
    listen()
    await team.openFile(ann, 'orders.yaml', '&tab=clients')
    await sees(ann.locator('tbody'), HERE)
    await team.open(ann, `configs?ns=prod&q=${HERE}:8080`)
    await follow(ann, say('listens to', '监听的配置'))
    await sees(ann, 'pay.yaml')
    assert.deepEqual(await ann.locator('tbody .name').allInnerTexts(), ['orders.yaml', 'pay.yaml'])
    await team.inspect(ann, 'listening')
    await ann.locator('#q').fill('127.0.0.2')
    await sees(ann, say('listens to no configuration', '该地址没有监听'))
  },

  async 'a draft is saved, found at its file, continued and published'(team, { ann, say }) {
    await team.open(ann, 'edit-config?ns=prod&group=SHOP&id=records.yaml')
    await ann.locator('[name=note]').fill('for the <b>sale</b>')
    await team.typeAndReview(ann, yaml(11))
    const first = await team.propose(ann, say('Save as a draft', '保存为草稿'))
    await team.openFile(ann, 'records.yaml')
    await sees(ann.locator('#proposed'), 'for the <b>sale</b>')
    await team.inspect(ann, 'file')
    await follow(ann, say('Edit', '编辑'))
    await ann.waitForURL(/edit-config/)
    await follow(ann, say('Show the proposal', '查看申请'))
    await ann.waitForURL(first)
    await follow(ann, say('Edit', '编辑'))
    await sees(ann.locator('.cm-content'), 'pool: 11')
    await team.typeAndReview(ann, yaml(12))
    await team.inspect(ann, 'draft')
    const second = await team.propose(ann, say('Save as a draft', '保存为草稿'))
    await ann.goto(first)
    await sees(ann.locator('#standing'), say('Withdrawn', '已撤回'))
    assert.equal(await team.served('records.yaml'), yaml(10))
    await team.approve(second, '', say('Publish', '发布'))
    assert.equal(await team.served('records.yaml'), yaml(12))
  },

  async 'an administrator sees who writes and what stays open, and protects'(team, { nacos, ann, say }) {
    assert.equal((await team.open(ann, 'protect-configs?ns=prod')).status(), 403)
    await team.openFile(nacos, 'orders.yaml')
    await follow(nacos, say('Protect', '设置保护'))
    const preview = async (fields, text) => {
      for (const [name, value] of Object.entries(fields)) await nacos.locator(`#protecting [name=${name}]`).fill(value)
      await press(nacos, say('Preview', '预览'))
      await sees(nacos.locator('#review'), text)
    }
    await preview({ reviewers: 'laeds' }, 'nobody has the role laeds')
    await preview({ reviewers: 'leads' }, 'sentinel')
    await sees(nacos.locator('#gaps'), 'orders-prod.yaml')
    await team.inspect(nacos, 'protect')
    await preview({ group: '*', id: '*', exempt: 'programs' }, 'Dubbo')
    await press(nacos, say('Protect', '设置保护'))
    await nacos.getByRole('row', { name: /prod:\*:config\/\*.* leads programs/ }).waitFor()
    await team.inspect(nacos, 'protections')
  },

  async 'an outdated proposal of several files is proposed again, and keeps the later changes'(team, { ann, say }) {
    for (const id of ['orders.yaml', 'pay.yaml', 'coupons.yaml']) await team.publish(id, yaml(50), 'test')
    await team.open(ann, 'clone-configs?ns=test&into=prod&overwrite=true')
    await press(ann, say('Preview', '预览'))
    const outdated = await team.propose(ann)
    await team.open(team.nacos, 'configs?ns=prod')
    await team.inspect(team.nacos, 'list')
    await team.publish('orders.yaml', yaml(10, 9))
    await team.publish('pay.yaml', yaml(20, 9))
    await ann.reload()
    await team.inspect(ann, 'outdated')
    await follow(ann, say('Propose again', '重新提交'))
    await press(ann, say('Propose', '提交审批'))
    await sees(ann, say('Choose for each conflict', '请为每个有冲突的配置'))
    await ann.getByLabel(say('Propose it as shown', '按以下内容提交')).check()
    await team.inspect(ann, 'again')
    await team.approve(await team.propose(ann))
    for (const id of ['orders.yaml', 'pay.yaml']) assert.equal(await team.served(id), yaml(50, 9))
    await ann.goto(outdated)
    await sees(ann.locator('#standing'), say('Withdrawn', '已撤回'))
  },

  async 'one developer undoes that approval in one step'(team, { ann, say }) {
    await team.openFile(ann, 'pay.yaml', '&tab=history')
    await follow(ann, say('Undo', '撤销'))
    await ann.getByRole('link', { name: say('Undo the whole proposal', '撤销整个申请') }).click()
    await ann.waitForURL(/undo-proposal/)
    // The inspection finds the secrets if this key reveals them.
    await ann.locator('[name=note]').press('Enter')
    await sees(ann, say('needs no approval', '无需审批'))
    await team.inspect(ann, 'undo')
    await press(ann, say('Undo', '撤销'))
    await sees(ann, say('Undone: 2 of 3', '3 个配置中有 2 个已恢复'))
    assert.deepEqual(await Promise.all(['orders.yaml', 'pay.yaml', 'coupons.yaml'].map(team.served)), [yaml(10, 9), yaml(20, 9), yaml(50)])
    await follow(ann, say('Undo', '撤销'))
    await follow(ann, say('Delete the created', '同时删除'))
    await team.propose(ann)
    await sees(ann, say('Deletes the configuration', '删除该配置'))
  },

  async 'a rollback to the previous version needs no approval'(team, { ann, say }) {
    await team.release('records.yaml', yaml(99))
    await team.openFile(ann, 'records.yaml', '&tab=history')
    await team.inspect(ann, 'history')
    await follow(ann, say('Roll back Version 2', '回滚 版本 2'))
    await press(ann, say('Roll back', '回滚'))
    await ann.locator('#v4').waitFor()
    assert.equal(await team.served('records.yaml'), yaml(12))
  },

  async 'the undo of a promoted rollout reaches all clients'(team, { ann, say }) {
    await team.release('records.yaml', yaml(0), '100')
    await team.openFile(ann, 'records.yaml', '&tab=history')
    await follow(ann, say('Publish to all', '全量发布'))
    await press(ann, say('Publish to all', '全量发布'))
    await ann.locator('#grays .gray').waitFor({ state: 'detached' })
    await follow(ann, say(/^Undo/, /^撤销/))
    await sees(ann, say('Clients of the main version', '正式版本的客户端'))
    await team.inspect(ann, 'undo-promotion')
    await press(ann, say('Roll back', '回滚'))
    await ann.getByRole('dialog').waitFor({ state: 'hidden' })
    assert.equal(await team.served('records.yaml'), yaml(12))
  },

  async 'the protection is removed'(team, { nacos, say }) {
    await team.open(nacos, 'proposals?ns=prod&tab=protections')
    await follow(nacos, say('Remove', '取消保护'))
    await press(nacos, say('Remove', '取消保护'))
    await sees(nacos, say('No configuration is protected', '没有受保护的配置'))
  },
}

test(`a week of releases needs no terminal: ${LOCALE}, ${NODE_DOWN ? 'with a node down' : 'with all nodes'}`, async t => {
  const team = new Team()
  await team.start(t, LOCALE)
  for (const [name, step] of Object.entries(WEEK)) await t.test(`week: ${name}`, { timeout: 5 * LONG }, () => step(team, team))
  assert.deepEqual(team.scriptErrors, [])
})
