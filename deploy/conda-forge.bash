# The scripts that take something from conda-forge read these functions with `source`.

# Prints the path of micromamba, or fails. After `micromamba shell init` it is a function of the
# user's shell, which scripts do not see, and only MAMBA_EXE names the file.
find_micromamba() {
    type -P micromamba || { [ -x "${MAMBA_EXE:-}" ] && echo "$MAMBA_EXE"; }
}

# Ends the script if micromamba is missing, and says how to get it.
require_micromamba() { # WHAT-IT-IS-FOR
    find_micromamba >/dev/null && return
    echo "$1 That needs micromamba, which is a single file. Put it on the PATH, as" \
        "https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html" \
        "shows, and run this command again." >&2
    exit 1
}

# The user's settings still say how to reach conda-forge, but not what is installed. Their pins would
# conflict with these releases, and a linked file would vanish with their cache of packages.
install_from_conda_forge() { # PREFIX PACKAGE...
    env -u CONDA_SUBDIR "$(find_micromamba)" create --yes --prefix "$1" --no-pin \
        --no-always-softlink --no-allow-softlinks --override-channels --channel conda-forge "${@:2}"
}

# Puts the folder that fetch-tools has printed first in PATH. The shell may name another compiler or
# other libraries, as an active conda environment does, and those do not mix with these tools.
use_fetched_tools() { # FOLDER
    local name ignored=()
    PATH=$1:$PATH
    for name in CC CXX CFLAGS CXXFLAGS CPPFLAGS LDFLAGS CPATH C_INCLUDE_PATH CPLUS_INCLUDE_PATH \
        LIBRARY_PATH LD_LIBRARY_PATH CMAKE_PREFIX_PATH CMAKE_TOOLCHAIN_FILE PKG_CONFIG \
        PKG_CONFIG_PATH PKG_CONFIG_LIBDIR PKG_CONFIG_SYSROOT_DIR; do
        [ -z "${!name:-}" ] || ignored+=("$name")
        unset "$name"
    done
    [ ${#ignored[@]} -eq 0 ] ||
        echo "The tools from conda-forge are used without your ${ignored[*]}" >&2
}
