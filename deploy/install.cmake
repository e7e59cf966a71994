# Run by `cmake --install`: files that depend on where everything is installed.
set(QUO_BIN ${CMAKE_INSTALL_PREFIX}/bin)
set(QUO_ETC ${CMAKE_INSTALL_PREFIX}/etc/quorate)
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
    set(QUO_ETC /etc/quorate)
endif()

# The release and the commit that the programs were built from.
file(STRINGS ${QUO_MADE}/build_name.h QUO_BUILD)
string(REGEX REPLACE "^#define QUO_BUILD \"(.*)\"$" "\\1" QUO_BUILD "${QUO_BUILD}")

# What the services are kept from.
file(READ ${QUO_DEPLOY}/systemd/sandbox.conf QUO_SANDBOX)

function(quo_install_configured source folder)
    get_filename_component(name ${source} NAME)
    set(path $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${folder}/${name})
    message(STATUS "Installing: ${path}")
    configure_file(${QUO_DEPLOY}/${source} ${path} @ONLY)
endfunction()

# The node's service, and a template for further nodes on the machine, which start and reload with it.
function(quo_install_node_services source folder)
    set(QUO_WANTED_BY multi-user.target)
    quo_install_configured(${source} ${folder})
    set(QUO_INSTANCE -%i)
    set(QUO_RELOADED_WITH quorate-node.service)
    set(QUO_WANTED_BY quorate-node.service)
    set(path $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${folder}/quorate-node@.service)
    message(STATUS "Installing: ${path}")
    configure_file(${QUO_DEPLOY}/${source} ${path} @ONLY)
endfunction()

# Settings that are there belong to the operator.
function(quo_install_settings source)
    get_filename_component(name ${source} NAME)
    set(path $ENV{DESTDIR}${QUO_ETC}/${name})
    if(EXISTS ${path})
        message(STATUS "Kept: ${path}")
        return()
    endif()
    message(STATUS "Installing: ${path}")
    configure_file(${QUO_DEPLOY}/${source} ${path} @ONLY)
endfunction()

# From what the program's --help says.
function(quo_install_man_page section program)
    get_filename_component(name ${program} NAME)
    set(folder $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/share/man/man${section})
    set(path ${folder}/${name}.${section})
    message(STATUS "Installing: ${path}")
    file(MAKE_DIRECTORY ${folder})
    execute_process(COMMAND ${QUO_DEPLOY}/man-page ${section} ${name} ${QUO_BUILD} ${program}
        OUTPUT_FILE ${path} RESULT_VARIABLE result)
    # The programs are built for this machine; some tools need Python, which may be missing.
    if(NOT result EQUAL 0)
        file(REMOVE ${path})
        message(WARNING "there is no man page of ${name}, which does not run here")
    endif()
endfunction()

# Of a script that is installed under another name.
function(quo_install_tool_page name)
    quo_install_man_page(1 $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/bin/${name})
endfunction()

# In the place of the script by which the sources tell their name.
function(quo_install_build_name folder)
    set(path $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${folder}/build-name)
    message(STATUS "Installing: ${path}")
    file(WRITE ${path} "#!/bin/sh\necho ${QUO_BUILD}\n")
    file(CHMOD ${path} PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE
        WORLD_READ WORLD_EXECUTE)
endfunction()

function(quo_install_link path target)
    set(path $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${path})
    message(STATUS "Installing: ${path}")
    get_filename_component(folder ${path} DIRECTORY)
    file(MAKE_DIRECTORY ${folder})
    file(CREATE_LINK ${target} ${path} SYMBOLIC)
endfunction()

# Of the pages for users: a link to a file that only the sources have becomes plain text, and the
# examples start their cluster with the installed command.
function(quo_install_unlinked folder)
    set(root $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/${folder})
    file(GLOB_RECURSE pages ${root}/*.md)
    foreach(page ${pages})
        file(READ ${page} text)
        get_filename_component(within ${page} DIRECTORY)
        string(REGEX MATCHALL "\\([A-Za-z0-9_./-]+[#)]" targets "${text}")
        list(REMOVE_DUPLICATES targets)
        foreach(target ${targets})
            string(REGEX REPLACE "[()#]" "" target ${target})
            if(NOT EXISTS ${within}/${target})
                string(REPLACE "." "\\." pattern ${target})
                string(REGEX REPLACE "\\[([^]]*)\\]\\(${pattern}(#[^)]*)?\\)" "\\1" text "${text}")
            endif()
        endforeach()
        if(page MATCHES "/api/examples/[a-z]+/README.md$")
            string(REGEX REPLACE "deploy/(quickstart|quorate try)" "quorate try" text "${text}")
        endif()
        file(WRITE ${page} "${text}")
    endforeach()
endfunction()

# Makes an installed program look where deploy/package puts the libraries that systems lack.
function(quo_install_library_path name)
    file(RPATH_SET FILE "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/bin/${name}"
        NEW_RPATH "$ORIGIN/../lib/${name}")
endfunction()
