#!/usr/bin/python3
"""After the lines that `ringctl init` prints for its language, an application trusts the cluster's CA and still the system's.

The machine is that of init_hosts.py. Its only system CA is that of a second cluster. The short form has the languages that are installed."""

import re
import shlex
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

from init_hosts import TOP, fresh_hosts, machines, netlab, testlib, url_in

from forms import FULL

machines.FROM_ETC += ("alternatives", *(path.name for path in Path("/etc").glob("java-*")))

# Each prints, for each port in its arguments, whether the default settings accept the certificate.
PROGRAMS = {
    "Python": ("/usr/bin/python3", "probe.py", """import socket, ssl, sys
for port in sys.argv[1:]:
    try:
        ssl.create_default_context().wrap_socket(socket.create_connection(("localhost", port)), server_hostname="localhost")
        print("true")
    except ssl.SSLCertVerificationError:
        print("false")
"""),
    "Ruby": ("ruby", "probe.rb", """require "openssl"
ARGV.each do |port|
  OpenSSL::SSL::SSLSocket.new(TCPSocket.new("localhost", port), OpenSSL::SSL::SSLContext.new.tap(&:set_params)).connect
  puts true
rescue OpenSSL::SSL::SSLError
  puts false
end
"""),
    "PHP": ("php", "probe.php", """<?php
foreach (array_slice($argv, 1) as $port) echo @stream_socket_client("tls://localhost:$port") ? "true\\n" : "false\\n";
"""),
    "Node.js": ("node --use-openssl-ca", "probe.mjs", """import tls from "node:tls";
for (const port of process.argv.slice(2))
  console.log(await new Promise(done => tls.connect(+port, "localhost", () => done("true")).on("error", () => done("false"))));
process.exit();
"""),
    "Go": ("go run", "probe.go", """package main
import ("crypto/tls"; "fmt"; "os")
func main() { for _, port := range os.Args[1:] { _, err := tls.Dial("tcp", "localhost:"+port, nil); fmt.Println(err == nil) } }
"""),
    "Java": ("java", "Probe.java", """import javax.net.ssl.*;
class Probe {
    public static void main(String[] ports) throws Exception {
        for (String port : ports)
            try (SSLSocket s = (SSLSocket) SSLSocketFactory.getDefault().createSocket("localhost", Integer.parseInt(port))) {
                s.startHandshake();
                System.out.println(true);
            } catch (SSLHandshakeException e) {
                System.out.println(false);
            }
    }
}
"""),
}
CLEAN = "unset SSL_CERT_FILE SSL_CERT_DIR NODE_EXTRA_CA_CERTS JAVA_TOOL_OPTIONS; export GOCACHE=$PWD/go-cache\n"


def start_cluster(hosts, directory):
    """Returns the output of init, and the node's port."""
    output = hosts.shell(f"mkdir {directory}; cd {directory}; ringctl init cache localhost --memory=64; ringcache-cluster/cache1/start")
    return output, urlsplit(url_in(output)).port


def install_system_ca(hosts, ca):
    certs = hosts.etc(machines.DESK) / "ssl/certs"
    (certs / "java").mkdir(parents=True)
    shutil.copy(ca, certs / "ca-certificates.crt")
    subprocess.run(["openssl", "rehash", certs], check=True)
    if shutil.which("keytool"):
        hosts.shell(f"{CLEAN}keytool -importcert -noprompt -storetype jks -keystore {certs}/java/cacerts -storepass changeit -file {ca}")


def each_language(hosts):
    (hosts.etc(machines.DESK) / "no-systemd").touch()
    _, other = start_cluster(hosts, "other")
    install_system_ca(hosts, hosts.home / "other/ringcache-cluster/app/ca.pem")
    output, own = start_cluster(hosts, shlex.quote("with a space"))
    path, advice = re.search(r"(?m)^  (app=.*\n)((?:  .*\n)+)", output).groups()
    advice = re.sub("(?m)^  ", "", advice)
    assert advice in (TOP / "doc/security.md").read_text()
    lines = dict(re.findall(r"(?m)^# (.*)\n((?:[^#].*\n)+)", advice))
    for language, (command, name, text) in PROGRAMS.items():
        if not FULL and (language == "Go" or not shutil.which(command.split()[0])):  # Go first compiles its library.
            continue
        (hosts.home / name).write_text(text)
        probe = f"{command} {name} {own} {other}\n"
        setup, = (found for languages, found in lines.items() if language in languages)
        results = re.findall("(?m)^(true|false)$", hosts.shell(CLEAN + probe + path + setup + probe))
        assert results == ["false", "true", "true", "true"], (language, results)


def run(story):
    with fresh_hosts() as hosts:
        story(hosts)


if __name__ == "__main__":
    if reason := netlab.skip_reason():
        testlib.skip(reason)
    testlib.run_each([each_language], testlib.arguments_of(__doc__), run)
