"""t/long/arm64_guest.py: an emulated arm64 machine with Debian's kernel, and a cross build for it.

The arm64 packages come from the host's apt sources, through a private apt state, and are only
unpacked. The result is both the compiler's sysroot and the guest's root file system. The guest has
no network device and no disk: tests and servers run inside it, and report on the serial console.
"""

import glob
import os
import re
import shlex
import shutil
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

SOURCE = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
TRIPLET = "aarch64-linux-gnu"
# Debian's cross compiler is too old for the source, and provides only the linker and the start files.
HOST_PROGRAMS = ("clang-22", TRIPLET + "-gcc", "qemu-system-aarch64", "cpio")
KERNEL = "linux-image-arm64"
PACKAGES = """
    libc6-dev libevent-dev libhiredis-dev libjansson-dev libluajit-5.1-dev liblzf-dev libssl-dev liburcu-dev
    libsasl2-dev liburing-dev libxxhash-dev libzstd-dev lua-cjson-dev
    busybox-static libmemcached-tools memcached openssl python3 redis-server""".split()
NOT_IN_GUEST = re.compile(r"\.a$|^usr/(include|share/(doc|locale|man|perl))")

# The host's hooks would refresh the host's caches.
APT_CONF = """
APT::Architecture "arm64";
#clear APT::Architectures;
APT::Architectures {{ "arm64"; }};
APT::Install-Recommends "false";
Acquire::Languages "none";
Dir::State "{apt}";
Dir::State::status "{apt}/status";
Dir::Cache "{apt}";
Dir::Log "{apt}";
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
"""

INIT = """#!/bin/busybox sh
/bin/busybox mkdir -p /busybox /dev /proc /sys /tmp
/bin/busybox --install -s /busybox
export PATH=/usr/bin:/bin:/busybox LC_ALL=C.UTF-8 PYTHONUNBUFFERED=1 RINGCACHED=/build/ringcached
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
chmod 1777 /tmp
echo '127.0.0.1 localhost' >/etc/hosts
printf '%s\\n' root:x:0:0::/:/bin/sh nobody:x:65534:65534::/:/bin/sh >/etc/passwd
ip link set lo up
ulimit -n 8192
cd /source
{command}
echo "guest: exit status $?"
poweroff -f
"""


def call(*command, **options):
    subprocess.run(command, stdin=subprocess.DEVNULL, check=True, **options)


def download(apt):
    """Fetches PACKAGES with their dependencies into APT/archives, and the kernel into APT."""
    for name in "lists", "archives":
        os.makedirs(os.path.join(apt, name, "partial"))
    for name, text in ("status", ""), ("apt.conf", APT_CONF.format(apt=apt)):
        with open(os.path.join(apt, name), "w", encoding="utf-8") as f:
            f.write(text)
    options = ["-qq", "-c", os.path.join(apt, "apt.conf")]
    call("apt-get", *options, "update")
    call("apt-get", *options, "install", "--download-only", *PACKAGES)
    depends = subprocess.check_output(["apt-cache", *options, "depends", KERNEL], text=True)
    call("apt-get", *options, "download", re.search(r"Depends: (linux-image-\S+)", depends)[1], cwd=apt)


def keep_links_inside(root):
    """The linker would follow an absolute link to the host's files."""
    for directory, _, names in os.walk(root):
        for path in (os.path.join(directory, name) for name in names):
            if os.path.islink(path) and (target := os.readlink(path)).startswith("/"):
                os.unlink(path)
                os.symlink(os.path.relpath(root + target, directory), path)


def append_archive(image, directory, paths):
    """The kernel unpacks consecutive archives over each other."""
    subprocess.run(["cpio", "--quiet", "-o", "-H", "newc", "-R", "0:0"], input="\n".join(paths).encode(), stdout=image, cwd=directory, check=True)


def paths_below(directory):
    return sorted(os.path.relpath(os.path.join(parent, name), directory) for parent, directories, files in os.walk(directory) for name in directories + files)


class Guest:
    """Keeps its packages and its build in DIRECTORY, for the next run."""

    def __init__(self, directory):
        self.directory = directory
        self.debian = os.path.join(directory, "debian")
        self.root = os.path.join(self.debian, "root")
        self.kernel = os.path.join(self.debian, "vmlinuz")
        self.objects = os.path.join(directory, "objects")

    def install(self):
        stamp = os.path.join(self.debian, "packages")
        wanted = " ".join([KERNEL, *PACKAGES])
        if os.path.exists(stamp):
            with open(stamp, encoding="ascii") as f:
                if f.read() == wanted:
                    return
        for stale in self.debian, self.objects:
            shutil.rmtree(stale, ignore_errors=True)
        apt = os.path.join(self.debian, "apt")
        download(apt)
        for package in glob.glob(os.path.join(glob.escape(apt), "archives", "*.deb")):
            call("dpkg", "-x", package, self.root)
        keep_links_inside(self.root)
        call("dpkg", "-x", *glob.glob(os.path.join(glob.escape(apt), "*.deb")), apt)
        shutil.move(*glob.glob(os.path.join(glob.escape(apt), "boot", "vmlinuz-*")), self.kernel)
        shutil.rmtree(apt)
        with open(stamp, "w", encoding="ascii") as f:
            f.write(wanted)

    def build(self):
        libraries = ":".join(os.path.join(self.root, "usr", path, "pkgconfig") for path in ("lib/" + TRIPLET, "share"))
        options = ["--host=" + TRIPLET, "--with-lua", "--enable-werror", "--enable-debug-commands", "--enable-quick-build",
                   "CC=clang-22 --target=%s --gcc-toolchain=/usr --sysroot=%s" % (TRIPLET, self.root), "CFLAGS=-O2",
                   "PKG_CONFIG=pkg-config", "PKG_CONFIG_PATH=", "PKG_CONFIG_LIBDIR=" + libraries]
        environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MAKELEVEL", "CC")}
        environment["PKG_CONFIG_SYSROOT_DIR"] = self.root
        script = 'source script/lib.sh && configure_tree "$@" && make -sC "$1" -j"$(nproc)" ringcached ringctl/ringctl'
        call("bash", "-c", script, "build", self.objects, *options, cwd=SOURCE, env=environment)

    def pack(self, command):
        """Returns the path of an initramfs that has the tests in /source and runs COMMAND there."""
        own, path = os.path.join(self.directory, "own"), os.path.join(self.directory, "initramfs")
        shutil.rmtree(own, ignore_errors=True)
        os.makedirs(os.path.join(own, "build", "ringctl"))
        for program in "ringcached", "ringctl/ringctl":
            shutil.copy(os.path.join(self.objects, program), os.path.join(own, "build", program))
        for name in "doc", "t/lib", "t/long", "t/resp", "t/wire":
            shutil.copytree(os.path.join(SOURCE, name), os.path.join(own, "source", name), copy_function=shutil.copyfile)
        with open(os.path.join(own, "init"), "w", encoding="utf-8") as f:
            f.write(INIT.format(command=shlex.join(command)))
        os.chmod(f.name, 0o755)
        with open(path, "wb") as image:
            append_archive(image, self.root, [one for one in paths_below(self.root) if not NOT_IN_GUEST.search(one)])
            append_archive(image, own, paths_below(own))
        return path

    def run(self, command, limit):
        """Boots, prints the console, and returns the exit status of COMMAND. Fails after LIMIT seconds."""
        qemu = ["qemu-system-aarch64", "-nodefaults", "-nic", "none", "-display", "none", "-serial", "stdio", "-no-reboot",
                "-machine", "virt", "-cpu", "neoverse-n1", "-smp", "2", "-m", "3072",
                "-kernel", self.kernel, "-initrd", self.pack(command), "-append", "console=ttyAMA0 quiet panic=-1"]
        status = None
        with subprocess.Popen(qemu, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace",
                              preexec_fn=testlib.die_with_parent) as process:
            timer = threading.Timer(limit, process.kill)
            timer.daemon = True
            timer.start()
            for line in process.stdout:
                print(line, end="", flush=True)
                if found := re.search(r"guest: exit status (\d+)", line):
                    status = int(found[1])
            timer.cancel()
        assert status is not None, "the guest crashed, or was not done after %d s (qemu's status: %d)" % (limit, process.returncode)
        return status
